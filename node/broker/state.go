package broker

import (
	"cmp"
	"slices"

	"github.com/hyroute/hyroute/runtime/address"
)

// A State has the message and consumer counts of an address, a named queue or a subscription.
type State struct {
	// At is the address. A subscription has one State for each of its bindings, with the filter as At.Name.
	At           address.Destination
	Subscription string // the subscription's name; empty for an address or a named queue
	Waiting      int    // messages that no consumer holds
	Held         int    // messages that are delivered but not settled
	Consumers    int    // active consumers; for a topic, its subscriptions
}

// States implements Broker.
func (b *Memory) States() []State {
	ts := b.tables()
	all := []State{}
	b.VisitAddresses(func(address.Destination) bool { return true }, func(r Report) { all = append(all, r.State) })
	ts.mu.RLock()
	for id, q := range ts.queues.subscriptions() {
		for filter, binding := range q.bindings.all() {
			if binding.scope().Temporary {
				continue
			}
			s := State{
				At:           address.Destination{Routing: address.Multicast, Name: filter},
				Subscription: cmp.Or(id.Name, id.Owner),
			}
			q.report(&s)
			all = append(all, s)
		}
	}
	ts.mu.RUnlock()
	slices.SortFunc(all, func(a, b State) int {
		return cmp.Or(cmp.Compare(a.At.Name, b.At.Name), cmp.Compare(a.At.Routing, b.At.Routing),
			cmp.Compare(a.At.Queue, b.At.Queue), cmp.Compare(a.Subscription, b.Subscription))
	})
	return all
}

// report sets the counts in s. It takes the queue's lock.
func (q *queue) report(s *State) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.setCounts(s)
}

func (q *queue) setCounts(s *State) {
	s.Waiting = q.unassigned() + q.failed.inRetry()
	s.Held = q.held() - q.failed.inRetry()
	s.Consumers = len(q.consumers.active())
}

// Configure implements Broker.
func (b *Memory) Configure(settings func(name string) Settings) {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.addresses.configure(settings)
}

// Stats are a broker's totals, for monitoring.
type Stats struct {
	Addresses, Queues, Bindings, Consumers int    // Queues includes subscriptions
	Retained, Waiting, Unacknowledged      int    // current message counts
	Received, Acknowledged, DeadLettered   uint64 // message counts since the broker started
}

// Stats returns the current totals. It visits every queue.
func (b *Memory) Stats() Stats {
	ts := b.tables()
	s := Stats{Received: ts.received.Load(), Acknowledged: ts.acknowledged.Load(), DeadLettered: ts.deadLettered.Load()}
	for _, q := range ts.allQueues() {
		var state State
		q.report(&state)
		s.Waiting += state.Waiting
		s.Unacknowledged += state.Held
		s.Consumers += state.Consumers
	}
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	s.Addresses = ts.addresses.count()
	s.Queues = ts.queues.count()
	s.Bindings = ts.index.size()
	s.Retained = ts.retained.size()
	return s
}

// VisitBacklogs calls visit for each consumer for which bytes wait: those that it holds, or all of a subscription that it
// has to itself. visit runs under the broker's locks.
func (b *Memory) VisitBacklogs(visit func(guard Guard, bytes int)) {
	for _, q := range b.tables().allQueues() {
		q.visitBacklogs(visit)
	}
}

func (q *queue) visitBacklogs(visit func(guard Guard, bytes int)) {
	q.tables.mu.RLock()
	defer q.tables.mu.RUnlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	consumers := q.consumers.active()
	for _, c := range consumers {
		bytes := c.heldBytes
		if q.destination.Name == "" && len(consumers) == 1 {
			bytes = q.capacity.memory()
		}
		if bytes > 0 {
			visit(c.anyGuard(), bytes)
		}
	}
}

// anyGuard returns the consumer's guard, or for an MQTT session, that of one of its filters. The broker's lock is held.
func (c *consumer) anyGuard() Guard {
	if c.options.Guard == nil {
		for _, binding := range c.queue.bindings.all() {
			return binding.Guard
		}
	}
	return c.options.Guard
}
