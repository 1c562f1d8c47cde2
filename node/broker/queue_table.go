package broker

import (
	"iter"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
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

func (t *queueTable) add(b *Memory, of address.Destination, id ID, s Settings, force bool) (*queue, error) {
	t.serial++
	q := newQueue(b, t.serial, of, id, s.Transient)
	request := journal.Request{BeyondBudget: force, Reserve: true}
	request.Kind, request.Memory = q.cost()
	if of.Queue != "" {
		request.Held = budget.Idle // a named queue is never swept
	}
	if !force && storable(q) {
		request.Disk = entryDiskSize(nameCost(of) + len(id.User) + len(id.Owner) + len(id.Name))
	}
	ticket, err := b.admission().Admit(request)
	if err != nil {
		return nil, err
	}
	q.capacity.configure(s)
	if t.set == nil {
		t.set = map[*queue]bool{}
		t.byID = map[ID]*queue{}
	}
	t.set[q] = true
	if b.journal != nil {
		recordQueue(ticket, q)
	}
	return q, nil
}

func (t *queueTable) open(b *Memory, id ID, s Settings, force bool) (*queue, error) {
	if q := t.find(id); q != nil {
		return q, nil
	}
	q, err := t.add(b, address.Destination{}, id, s, force)
	if err != nil {
		return nil, err
	}
	q.volatile = id == (ID{})
	if !q.volatile {
		t.byID[id] = q
	}
	return q, nil
}

// delete removes a queue from all tables and drops its messages.
func (t *queueTable) delete(q *queue) {
	t.forget(q)
	q.end()
}

// forget removes a queue and its bindings from all tables. It leaves the messages and consumers to queue.end.
func (t *queueTable) forget(q *queue) {
	b := q.broker
	if !t.has(q) {
		return
	}
	delete(t.set, q)
	b.journal.Delete(q.entry)
	delete(t.byID, q.id)
	q.bindings.removeAll()
	b.Budget.Release(q.cost())
	b.addresses.removeNamedQueue(q)
}

// snapshot returns all queues. It takes the broker's read lock.
func (t *queueTable) snapshot(b *Memory) []*queue {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return slices.Collect(t.all())
}
