package broker

import (
	"iter"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// activeBinding is a binding in effect on a queue.
type activeBinding struct {
	Binding
	alone       [1]*Binding // Delivery.Matched for a message that matches no other binding of the queue
	queue       *queue
	serial      uint64
	cost        int
	usage       *journal.Usage // the storage usage that the binding is charged to; may be nil
	entry       *journal.Entry
	storedScope []byte      // the encoded Scope in entry
	set         *bindingSet // set and position locate the binding in the bindingIndex
	position    int
	quotas      []*quota // one for each distinct Settings among the matched topics; guarded by the queue's lock
}

func newActiveBinding(q *queue, b Binding) *activeBinding {
	x := &activeBinding{Binding: b, queue: q}
	x.alone[0] = &x.Binding
	return x
}

// quotaFor returns the quota for messages of a topic with these settings. The queue's lock must be held.
func (x *activeBinding) quotaFor(topic *Settings) *quota {
	if topic == nil || !x.Pattern && !x.queue.capacity.settings().PerBinding {
		return x.queue.capacity.limits()
	}
	for _, known := range x.quotas {
		if known.settings == *topic {
			return known
		}
	}
	fresh := &quota{settings: *topic}
	x.quotas = append(slices.DeleteFunc(x.quotas, func(old *quota) bool { return old.messages == 0 }), fresh)
	return fresh
}

// bindingRequest returns the admission request for a new binding. A client may need a binding in order to consume, so
// the request may use the disk's reserve.
func bindingRequest(x *activeBinding, held int) journal.Request {
	r := journal.Request{
		Payer: bindingPayer(x.queue, x.scope().User), Quota: x.quotaSize(),
		Kind: budget.Subscriptions, Memory: x.cost, Held: held, Reserve: true,
	}
	if x.queue.entry != nil {
		r.Disk = entryDiskSize(len(x.Filter) + len(x.Selector.String()) + len(appendScope(nil, x.scope())))
	}
	return r
}

// queueBindings are the bindings of one queue. The broker's lock guards them.
type queueBindings struct {
	q        *queue
	byFilter map[string]*activeBinding
	cost     int
}

func newQueueBindings(q *queue) queueBindings { return queueBindings{q: q} }

func (qb *queueBindings) find(filter string) *activeBinding      { return qb.byFilter[filter] }
func (qb *queueBindings) all() iter.Seq2[string, *activeBinding] { return maps.All(qb.byFilter) }
func (qb *queueBindings) filters() []string                      { return slices.Collect(maps.Keys(qb.byFilter)) }
func (qb *queueBindings) count() int                             { return len(qb.byFilter) }

// bind adds or replaces a binding. With force, no limit refuses the binding. bind takes the broker's lock.
func (q *queue) bind(binding Binding, force bool) error {
	q.broker.mu.Lock()
	defer q.broker.mu.Unlock()
	return q.bindings.add(binding, force)
}

func (qb *queueBindings) add(binding Binding, force bool) error {
	q := qb.q
	b := qb.q.broker
	if !b.queues.has(q) {
		return ErrNoAddress
	}
	x := newActiveBinding(q, binding)
	old := qb.find(binding.Filter)
	if x.Guard == nil && old != nil {
		x.Guard = old.Guard
	}
	x.cost = bindingCost(binding, b.syntax())
	force = force || old != nil && old.cost >= x.cost
	owner := x.scope().User
	admission := b.admission()
	request := bindingRequest(x, qb.cost)
	if force {
		request.Quota = 0
		request.Disk = 0
		request.Overdraw = true
	}
	ticket, err := admission.Admit(request)
	if err != nil {
		return err
	}
	x.usage = admission.Quotas.Charge(request.Payer, x.quotaSize(), nil)
	q.billing.setOwner(owner)
	b.journal.Hold()
	defer b.journal.Release()
	if old != nil {
		q.mu.Lock()
		x.quotas = slices.Clone(old.quotas) // subscribing again must not reset the limits
		q.mu.Unlock()
		qb.remove(old)
	}
	if qb.byFilter == nil {
		qb.byFilter = map[string]*activeBinding{}
	}
	qb.byFilter[x.Filter] = x
	qb.cost += x.cost
	b.index.add(x, b.syntax())
	if b.journal != nil {
		recordBinding(ticket, x)
	}
	return nil
}

// replace makes binding the queue's only binding. If it differs from the current one, replace drops the queue's
// messages, or fails with ErrExclusive if there are consumers. With strict, a change of NoLocal also counts as a
// difference, as in JMS.
func (qb *queueBindings) replace(binding Binding, strict bool) error {
	b := qb.q.broker
	if qb.count() == 0 {
		return qb.add(binding, false)
	}
	old := qb.find(binding.Filter)
	if qb.count() == 1 && old != nil && old.scope().Temporary == binding.scope().Temporary &&
		(!strict || old.NoLocal == binding.NoLocal) && old.Selector.String() == binding.Selector.String() {
		if binding.Guard != nil {
			old.setGuard(binding.Guard)
		}
		return nil
	}
	// Reserve first, so that a refusal does not cost the subscription its messages.
	x := newActiveBinding(qb.q, binding)
	x.cost = bindingCost(binding, b.syntax())
	request := bindingRequest(x, 0)
	request.Quota = 0 // removing the old binding frees quota for the new one
	if _, err := b.admission().Admit(request); err != nil {
		return err
	}
	defer b.Budget.Release(budget.Subscriptions, x.cost)
	b.journal.Hold()
	defer b.journal.Release()
	if err := qb.q.clear(); err != nil {
		return err
	}
	qb.removeAll()
	return qb.add(binding, true)
}

func (qb *queueBindings) remove(x *activeBinding) {
	qb.q.broker.index.remove(x)
	qb.q.broker.journal.Delete(x.entry)
	delete(qb.byFilter, x.Filter)
	qb.cost -= x.cost
	x.usage.Release(x.quotaSize())
	qb.q.broker.Budget.Release(budget.Subscriptions, x.cost)
}

func (qb *queueBindings) removeAll() {
	for _, x := range qb.all() {
		qb.remove(x)
	}
	qb.byFilter = nil
}
