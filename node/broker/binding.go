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
	limits      []*limitCounter // one for each distinct Settings among the matched topics; guarded by the queue's lock
}

func newActiveBinding(q *queue, b Binding) *activeBinding {
	binding := &activeBinding{Binding: b, queue: q}
	binding.alone[0] = &binding.Binding
	return binding
}

// limitsFor returns the limit counter for messages of a topic with these settings. The queue's lock must be held.
func (binding *activeBinding) limitsFor(topic *Settings) *limitCounter {
	if topic == nil || !binding.Pattern && !binding.queue.capacity.settings().PerBinding {
		return binding.queue.capacity.limits()
	}
	for _, known := range binding.limits {
		if known.settings == *topic {
			return known
		}
	}
	fresh := &limitCounter{settings: *topic}
	binding.limits = slices.DeleteFunc(binding.limits, func(old *limitCounter) bool { return old.messages == 0 })
	binding.limits = append(binding.limits, fresh)
	return fresh
}

// bindingRequest returns the admission request for a new binding. A client may need a binding in order to consume, so
// the request may use the disk's reserve.
func bindingRequest(binding *activeBinding, held int) journal.Request {
	r := journal.Request{
		QuotaKey: bindingQuotaKey(binding.queue, binding.scope().User), Quota: binding.quotaSize(),
		Kind: budget.Subscriptions, Memory: binding.cost, Held: held, Reserve: true,
	}
	if binding.queue.entry != nil {
		r.Disk = entryDiskSize(len(binding.Filter) + len(binding.Selector.String()) +
			len(appendScope(nil, binding.scope())))
	}
	return r
}

// queueBindings are the bindings of one queue. The broker's lock guards them.
type queueBindings struct {
	q        *queue
	queues   *queueTable
	index    *bindingIndex
	byFilter map[string]*activeBinding
	cost     int
}

func newQueueBindings(q *queue, queues *queueTable, index *bindingIndex) queueBindings {
	return queueBindings{q: q, queues: queues, index: index}
}

func (qb *queueBindings) find(filter string) *activeBinding      { return qb.byFilter[filter] }
func (qb *queueBindings) all() iter.Seq2[string, *activeBinding] { return maps.All(qb.byFilter) }
func (qb *queueBindings) filters() []string                      { return slices.Collect(maps.Keys(qb.byFilter)) }
func (qb *queueBindings) count() int                             { return len(qb.byFilter) }
func (qb *queueBindings) memory() int                            { return qb.cost }

// bind adds or replaces a binding. With force, no limit refuses the binding. bind takes the broker's lock.
func (q *queue) bind(binding Binding, force bool) error {
	q.tables.mu.Lock()
	defer q.tables.mu.Unlock()
	return q.bindings.add(binding, force)
}

func (qb *queueBindings) add(binding Binding, force bool) error {
	q := qb.q
	res := qb.q.resources
	if !qb.queues.has(q) {
		return ErrNoAddress
	}
	active := newActiveBinding(q, binding)
	old := qb.find(binding.Filter)
	if active.Guard == nil && old != nil {
		active.Guard = old.Guard
	}
	active.cost = bindingCost(binding, res.syntax)
	force = force || old != nil && old.cost >= active.cost
	owner := active.scope().User
	admission := &res.admission
	request := bindingRequest(active, qb.cost)
	if force {
		request.Quota = 0
		request.Disk = 0
		request.BeyondBudget = true
	}
	ticket, err := admission.Admit(request)
	if err != nil {
		return err
	}
	active.usage = admission.Quotas.Charge(request.QuotaKey, active.quotaSize(), nil)
	q.billing.setOwner(owner)
	res.journal.Hold()
	defer res.journal.Release()
	if old != nil {
		q.mu.Lock()
		active.limits = slices.Clone(old.limits) // subscribing again must not reset the limits
		q.mu.Unlock()
		qb.remove(old)
	}
	if qb.byFilter == nil {
		qb.byFilter = map[string]*activeBinding{}
	}
	qb.byFilter[active.Filter] = active
	qb.cost += active.cost
	qb.index.add(active, res.syntax)
	if res.journal != nil {
		recordBinding(ticket, active)
	}
	return nil
}

// replace makes binding the queue's only binding. If it differs from the current one, replace drops the queue's
// messages, or fails with ErrExclusive if there are consumers. With strict, a change of NoLocal also counts as a
// difference, as in JMS.
func (qb *queueBindings) replace(binding Binding, strict bool) error {
	res := qb.q.resources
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
	active := newActiveBinding(qb.q, binding)
	active.cost = bindingCost(binding, res.syntax)
	request := bindingRequest(active, 0)
	request.Quota = 0 // removing the old binding frees quota for the new one
	if _, err := res.admission.Admit(request); err != nil {
		return err
	}
	defer res.budget.Release(budget.Subscriptions, active.cost)
	res.journal.Hold()
	defer res.journal.Release()
	if err := qb.q.clear(); err != nil {
		return err
	}
	qb.removeAll()
	return qb.add(binding, true)
}

func (qb *queueBindings) remove(binding *activeBinding) {
	qb.index.remove(binding)
	qb.q.resources.journal.Delete(binding.entry)
	delete(qb.byFilter, binding.Filter)
	qb.cost -= binding.cost
	binding.usage.Release(binding.quotaSize())
	qb.q.resources.budget.Release(budget.Subscriptions, binding.cost)
}

func (qb *queueBindings) removeAll() {
	for _, binding := range qb.all() {
		qb.remove(binding)
	}
	qb.byFilter = nil
}
