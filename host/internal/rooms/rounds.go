package rooms

import (
	"slices"
	"sort"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// rounds lets a link finish a backlog with latest values as it was when the link began it. A replacement goes to the
// end of the log, to keep the sender's order, so a link that is always behind would never reach some keys.
// web/src/layers/rooms/rounds.ts has the same steps.
type rounds struct {
	unacknowledged []round // oldest first
}

// A round is a backlog that needs several packets.
type round []roomwire.Batch

func (r round) end() uint64 { return r[len(r)-1].Seq }

// read is like sendLog.read, but also returns the batches of the current round that were replaced since it began.
func (r *rounds) read(log *sendLog, cursor, limit, member uint64, maxMessages int) ([]roomwire.Batch, uint64) {
	if cursor < log.dropped {
		r.unacknowledged = nil
	}
	if n := len(r.unacknowledged); n > 0 && cursor < r.unacknowledged[n-1].end() {
		return r.unacknowledged[n-1].read(cursor, limit, maxMessages)
	}
	batches, next := log.read(cursor, limit, member, packetBounds{packetSize, maxMessages})
	if next < limit && len(log.latest) > 0 {
		rest, _ := log.read(next, limit, member, packetBounds{})
		r.unacknowledged = append(r.unacknowledged, slices.Concat(batches, rest))
	}
	return batches, next
}

func (r round) read(cursor, limit uint64, maxMessages int) (batches []roomwire.Batch, next uint64) {
	bounds := packetBounds{packetSize, maxMessages}
	first := sort.Search(len(r), func(i int) bool { return r[i].Seq > cursor })
	size := 0
	messages := 0
	for _, b := range r[first:] {
		if b.Seq > limit || bounds.reached(size, messages) {
			return batches, b.Seq - 1
		}
		batches = append(batches, b)
		size += sizeOf(&b)
		messages += b.Messages
	}
	return batches, r.end()
}

// acknowledge frees the rounds that end at or before batch last.
func (r *rounds) acknowledge(last uint64) {
	r.unacknowledged = slices.DeleteFunc(r.unacknowledged, func(x round) bool { return x.end() <= last })
}

// rewind keeps only the round of which the receiver has a part. The others can begin again with newer values.
func (r *rounds) rewind(last uint64) {
	r.acknowledge(last)
	r.unacknowledged = slices.DeleteFunc(r.unacknowledged, func(x round) bool { return x[0].Seq > last })
}
