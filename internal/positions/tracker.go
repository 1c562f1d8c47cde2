package positions

import (
	"sync"

	"github.com/hyroute/hyroute/runtime/message"
)

// maxRanges bounds a Tracker, whose gaps stay open for as long as a delayed message waits at the node. It is above
// the messages that a subscription holds by default.
const maxRanges = 1 << 17

// A Tracker follows what a subscriber has handled. It is safe for concurrent use.
// web/src/layers/queues/place.ts is the same in TypeScript.
type Tracker struct {
	mu      sync.Mutex
	epoch   uint64 // of the consumer that sent the latest place
	history uint64 // 0 if there is no place
	ticket  []byte
	handled Set
	unsure  uint64 // a message up to this position must not come again, although handled may lack it
}

// Place returns where the subscription can continue, or nil.
func (t *Tracker) Place() *Place {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ticket == nil || t.handled.through < t.unsure {
		return nil
	}
	return &Place{History: t.history, After: t.handled.through, Handled: t.handled.RangesFrom(0), Ticket: t.ticket}
}

// Answered takes the answer to a consume request. Its place serves only until the handler reaches one in the feed.
func (t *Tracker) Answered(answer *message.DestinationAnswer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	place, found := placeIn(answer)
	if !found {
		t.ticket = nil
	} else if t.history == 0 {
		t.reach(answer.Epoch, place)
	}
}

// Refused says that the subscriber has lost its permission.
func (t *Tracker) Refused() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ticket = nil
}

// Reach takes a place from the feed, in the order of the deliveries.
func (t *Tracker) Reach(epoch uint64, p Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reach(epoch, p)
}

func (t *Tracker) reach(epoch uint64, p Place) {
	if p.History != t.history {
		t.handled = Set{}
		t.unsure = 0
	}
	t.epoch = epoch
	t.history = p.History
	t.ticket = p.Ticket
	t.handled.extend(p.After)
	t.handled.AddRanges(p.Handled)
}

// NoteEpoch takes the epoch of a delivery outside a feed.
func (t *Tracker) NoteEpoch(epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteEpoch(epoch)
}

// noteEpoch gives up the place when the handler gets deliveries of a consumer that has sent none. mu is held.
func (t *Tracker) noteEpoch(epoch uint64) {
	if epoch != t.epoch {
		t.ticket = nil
	}
}

// Begin takes the delivery whose turn has come, and reports whether the handler needs it. position may be 0.
func (t *Tracker) Begin(head *message.DestinationDelivery, position uint64) (needed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteEpoch(head.Epoch)
	if position == 0 {
		return true
	}
	if head.Revision != 0 { // what the subscriber has missed must not follow the warning
		t.unsure = max(t.unsure, position-1)
	}
	return !t.handled.Has(position)
}

// Handled records a delivery that must not come again.
func (t *Tracker) Handled(position uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handled.Add(position, position)
	if above := t.handled.above; len(above) > maxRanges {
		t.unsure = max(t.unsure, above[0].last)
		t.handled.above = above[1:]
	}
}
