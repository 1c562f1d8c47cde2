package rooms

import (
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// A join or leave goes to every member, so a crowd would cost the square of its size in packets. In a large room these
// changes therefore go in batches, with a pause after each. The pause grows with the room, which keeps the packets per
// second constant.
const (
	batchTimePerMember = 250 * time.Microsecond
	providerBatchTime  = 2 * time.Millisecond // for each member; longer, because no provider waits for the batch
	maxBatchTime       = announceTimeout / 2  // the other half is for the acknowledgements
)

// announceChange queues a join or leave for all members but one, and releases the entry. Any other record that is due
// for a member takes the waiting changes along, so the order of a feed stays the same.
func (r *room) announceChange(e *entry, except *member) {
	// Members that send to each other directly refuse packets from a member that they do not list yet.
	if len(r.members) <= roomwire.MaxDirectLimit {
		r.announce(e, except)
		return
	}
	r.announceInBatch(e, except, batchTimePerMember)
}

func (r *room) announceInBatch(e *entry, except *member, timePerMember time.Duration) {
	for _, m := range r.members {
		if m != except {
			m.feed.hold(e)
		}
	}
	e.release()
	r.planBatch(timePerMember)
}

func (r *room) planBatch(timePerMember time.Duration) {
	if !r.batching {
		r.batching = true
		pause := min(time.Duration(len(r.members))*timePerMember, maxBatchTime)
		r.service.after(pause-time.Since(r.lastBatch), r.sendChanges)
	}
}

func (r *room) sendChanges() {
	r.batching = false
	r.lastBatch = time.Now()
	for _, m := range r.members {
		if m.feed.holding {
			m.feed.holding = false
			m.feed.out.Schedule()
		}
	}
}
