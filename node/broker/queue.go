package broker

import (
	"cmp"
	"strconv"
	"sync"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// queue implements Queue by coordinating its parts. The queue's lock, mu, guards all parts except bindings, which the
// broker's lock guards. mu is held while receivers are called, so each consumer gets its deliveries in order.
type queue struct {
	tables      *tables             // for the operations that change addresses, queues or bindings
	resources   *resources          // all that most parts need of the broker
	id          ID                  // zero unless the queue is a named subscription
	destination address.Destination // the queue's address; zero for a subscription
	serial      uint64
	label       string         // the name in logs; empty for an anonymous subscription
	entry       *journal.Entry // nil unless the queue is stored in the journal; set at creation
	options     options
	volatile    bool // the queue is deleted when its last consumer closes; set at creation
	transient   bool // see Settings; set at creation
	shared      bool // see SubscribeOptions; guarded by the broker's lock
	bindings    queueBindings
	losses      Losses
	cursor      *Cursor // nil unless its deliveries have positions; set before it has a binding

	mu         sync.Mutex
	deleted    bool
	lastNumber uint64 // the last sequence number given to a message or consumer
	capacity   capacity
	billing    billing
	backlog    backlog
	delayed    schedule
	expiry     expiry
	pager      pager
	loader     loader
	consumers  consumerSet
	browsers   browserSet
	dispatcher dispatcher
	unacked    unacked
	failed     failedMessages
	gaps       *gaps
	absence    absence
	offering   *topicMatch // set while a published message is offered to the queue
}

func newQueue(ts *tables, serial uint64, of address.Destination, id ID, transient bool) *queue {
	q := &queue{
		tables: ts, resources: ts.resources, serial: serial, destination: of, id: id, label: labelOf(of, id),
		options: readOptions(of),
	}
	q.transient = transient
	q.losses.draw()
	q.absence.q = q
	q.bindings = newQueueBindings(q, &ts.queues, &ts.index)
	q.capacity = newCapacity(q)
	q.billing = newBilling(q)
	q.backlog = newBacklog(q)
	q.delayed = newSchedule(q)
	q.expiry = newExpiry(q)
	q.pager = newPager(q)
	q.loader = newLoader(q)
	q.failed = newFailedMessages(q)
	q.consumers = newConsumerSet(q)
	q.browsers = newBrowserSet(q)
	q.dispatcher = newDispatcher(q)
	q.unacked = newUnacked(q)
	return q
}

func labelOf(of address.Destination, id ID) string {
	switch {
	case id != (ID{}):
		return id.Protocol + " subscription " + cmp.Or(id.Name, id.Owner)
	case of.Temporary:
		return "temporary queue" // the name of a temporary queue is a secret
	case of != (address.Destination{}):
		return of.String()
	}
	return ""
}

// cost returns what the empty queue takes from the memory budget.
func (q *queue) cost() (budget.Kind, int) {
	if q.destination == (address.Destination{}) {
		return budget.Subscriptions, queueOverhead + len(q.label) + 2*(len(q.id.User)+len(q.id.Owner)+len(q.id.Name))
	}
	return budget.Addresses, queueOverhead + len(q.label) + nameCost(q.destination)
}

// options are the queue options that a destination's parameters set.
type options struct {
	firstOnly, purge, lastValue bool   // firstOnly: the first consumer gets all messages; the others stand by
	limit, ringSize             int    // the maximum of consumers, and of waiting messages; 0 means no limit
	valueKey                    string // the header with the last-value key; empty means Message.LastValue
}

func readOptions(d address.Destination) (o options) {
	if d.Parameters == "" {
		return o
	}
	o.firstOnly = d.Parameter("exclusive") == "true"
	o.purge = d.Parameter("purge-on-no-consumers") == "true"
	o.valueKey = d.Parameter("last-value-key")
	o.lastValue = o.valueKey != "" || d.Parameter("last-value") == "true"
	o.limit, _ = strconv.Atoi(d.Parameter("max-consumers"))
	o.ringSize, _ = strconv.Atoi(d.Parameter("ring-size"))
	return o
}

// Settle implements Giver.
func (q *queue) Settle(d *Delivery, how Outcome) {
	if how != Accepted { // a move to the dead-letter queue must be stored atomically
		q.resources.journal.Hold()
		defer q.resources.journal.Release()
	}
	q.mu.Lock()
	letter := q.unacked.settle(d, how)
	loaderWaited := q.loader.settled()
	if loaderWaited || how == Returned || q.backlog.asideCount() > 0 {
		q.dispatcher.update()
	}
	q.mu.Unlock()
	if letter != nil {
		letter.move()
	}
}

// AcceptAll accepts deliveries of one consumer.
func AcceptAll(all []*Delivery) {
	if len(all) == 0 {
		return
	}
	last := len(all) - 1
	q, isLocal := all[last].Giver.(*queue)
	if !isLocal {
		for _, d := range all {
			d.Accept()
		}
		return
	}
	q.mu.Lock()
	for _, d := range all[:last] {
		q.unacked.settle(d, Accepted)
	}
	q.mu.Unlock()
	all[last].Accept() // also dispatches what has waited for them
}

// Bind implements Queue.
func (q *queue) Bind(b Binding) { _ = q.bind(b, true) } // fails only on a deleted queue

// Collect implements Queue. If the first binding of an idle named subscription is refused, the subscription is deleted.
func (q *queue) Collect(b Binding) error {
	q.tables.mu.Lock()
	err := q.bindings.replace(b, false)
	if err != nil && q.bindings.count() == 0 && q.id != (ID{}) {
		ended := q.endIfIdle()
		if ended {
			q.tables.forgetQueue(q)
		}
	}
	q.tables.mu.Unlock()
	if err != nil {
		q.deleteIfOrphaned()
	}
	return err
}

// clear drops all waiting and delayed messages. It fails with ErrExclusive if the queue has consumers.
func (q *queue) clear() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.consumers.count() > 0 {
		return ErrExclusive
	}
	q.backlog.dropAll(drops.Deleted)
	return nil
}

// TryBind implements Queue.
func (q *queue) TryBind(b Binding) error { return q.bind(b, false) }

// Unbind implements Queue.
func (q *queue) Unbind(filter string) bool {
	q.tables.mu.Lock()
	defer q.tables.mu.Unlock()
	binding := q.bindings.find(filter)
	if binding != nil {
		q.bindings.remove(binding)
	}
	return binding != nil
}

// Delete implements Queue.
func (q *queue) Delete() {
	q.tables.mu.Lock()
	q.tables.forgetQueue(q)
	q.tables.mu.Unlock()
	q.end()
}

// end marks the queue as deleted, drops its messages, and ends its consumers and browsers.
func (q *queue) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deleted = true
	q.capacity.wake()
	q.loader.settled()
	q.backlog.end()
	q.consumers.end()
	q.absence.end()
	q.browsers.end()
	q.dispatcher.end()
}

// held counts the unsettled messages, including those that are moving to the dead-letter queue.
func (q *queue) held() int { return q.unacked.count() + q.failed.inTransit() }

// endIfIdle marks the queue as deleted if it has no messages, consumers or browsers. It reports whether the queue is
// deleted. The caller must then remove the queue from the broker's tables.
func (q *queue) endIfIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deleted = q.deleted || q.unassigned()+q.held()+q.consumers.count()+q.browsers.count() == 0
	return q.deleted
}

// unassigned counts the messages that no consumer holds, including delayed ones.
func (q *queue) unassigned() int { return q.backlog.count() + q.delayed.Len() }

// lastValueOf returns the key by which a message replaces another in a last-value queue, if it has one.
func (o *options) lastValueOf(m *Message) string {
	if !o.lastValue {
		return ""
	}
	if o.valueKey != "" {
		return m.Header(o.valueKey)
	}
	return m.LastValue
}

// ordered reports whether later messages must not overtake m. It needs no lock.
func (o *options) ordered(m *Message) bool { return m.Group != "" || o.lastValueOf(m) != "" }
