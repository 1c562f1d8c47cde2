package broker

import (
	"iter"
	"maps"
)

// A queueTable holds the queues and subscriptions that are not deleted. The broker's lock guards it.
type queueTable struct {
	set    map[*queue]bool
	byID   map[ID]*queue
	serial uint64
}

func (t *queueTable) find(id ID) *queue                    { return t.byID[id] }
func (t *queueTable) has(q *queue) bool                    { return t.set[q] }
func (t *queueTable) all() iter.Seq[*queue]                { return maps.Keys(t.set) }
func (t *queueTable) subscriptions() iter.Seq2[ID, *queue] { return maps.All(t.byID) }
func (t *queueTable) count() int                           { return len(t.set) }
func (t *queueTable) subscriptionCount() int               { return len(t.byID) }

func (t *queueTable) nextSerial() uint64 {
	t.serial++
	return t.serial
}

func (t *queueTable) put(q *queue) {
	if t.set == nil {
		t.set = map[*queue]bool{}
		t.byID = map[ID]*queue{}
	}
	t.set[q] = true
	if q.id != (ID{}) {
		t.byID[q.id] = q
	}
}

func (t *queueTable) remove(q *queue) {
	delete(t.set, q)
	delete(t.byID, q.id)
}
