package rooms

import (
	"cmp"
	"container/list"
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	entryOverhead = 256
	referenceCost = 16 // bytes for one pointer in a queue, including spare capacity
)

// An entry is an encoded record that the queues of all its recipients share.
type entry struct {
	room       *room
	order      uint64 // ascending within the room
	record     []byte
	charged    int
	references int
	freed      func() // called when the last reference is released; may be nil

	// These fields are set only for a batch or a change of state.
	sender *member
	batch  roomwire.Batch // without its body
	// the batch's element in sender.sent.unsettled
	unsettled *list.Element
	// unreached is true for a broadcast that no recipient has acknowledged yet.
	unreached bool
	lazy      bool   // the sender is far from its flow-control limit, so acknowledgements may be delayed
	reached   func() // called for each recipient that acknowledges the batch; may be nil
}

func (e *entry) size() int { return len(e.record) + entryOverhead }

// isOrphan reports whether the entry is a batch whose sender is gone, so that nobody would resend it.
func (e *entry) isOrphan() bool { return e.unsettled != nil && e.sender.removed }

// awaited reports whether a client may be waiting for the recipients to acknowledge the entry.
func (e *entry) awaited() bool { return !e.lazy }

// acknowledged records that one recipient has received the batch.
func (e *entry) acknowledged() {
	if e.reached != nil {
		e.reached()
	}
	e.endUnreached()
	if e.batch.Seq > e.sender.sent.reached {
		e.sender.sent.reached = e.batch.Seq
		e.sender.feed.reportProgress(e.size(), e.lazy)
	}
}

func (e *entry) endUnreached() {
	if e.unreached {
		e.unreached = false
		e.sender.sent.unreached -= e.size()
		e.room.unreached -= e.size()
	}
}

// release drops one reference.
func (e *entry) release() {
	e.references--
	if e.references > 0 {
		return
	}
	e.room.service.options.Budget.Release(budget.Messages, e.charged)
	if e.sender != nil && e.sender.sent.latest[e.batch.Slot()] == e {
		delete(e.sender.sent.latest, e.batch.Slot())
	}
	if e.unsettled != nil {
		e.endUnreached()
		e.sender.sent.unsettled.Remove(e.unsettled)
		e.sender.feed.reportProgress(e.size(), e.lazy)
	}
	if e.freed != nil {
		e.freed()
	}
}

// An entryQueue holds a reference to each of its entries, which are in ascending order.
type entryQueue struct {
	entries []*entry
	bytes   int
}

func (q *entryQueue) push(e *entry) {
	e.references++
	q.entries, q.bytes = append(q.entries, e), q.bytes+e.size()
}

// take removes the first n entries. The caller must release their references.
func (q *entryQueue) take(n int) []*entry {
	taken := slices.Clone(q.entries[:n])
	clear(q.entries[:n])
	q.entries = q.entries[n:]
	if len(q.entries) == 0 {
		q.entries = nil
	}
	for _, e := range taken {
		q.bytes -= e.size()
	}
	return taken
}

func (q *entryQueue) remove(e *entry) {
	if i, found := slices.BinarySearchFunc(q.entries, e, byOrder); found {
		q.entries, q.bytes = slices.Delete(q.entries, i, i+1), q.bytes-e.size()
		e.release()
	}
}

func (q *entryQueue) release() {
	for _, e := range q.take(len(q.entries)) {
		e.release()
	}
}

func byOrder(a, b *entry) int { return cmp.Compare(a.order, b.order) }
