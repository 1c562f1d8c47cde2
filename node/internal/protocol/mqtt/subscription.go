package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// subscriptionSize is the memory of a subscription beyond what the broker counts for its binding.
const subscriptionSize = 384

// subscription is a session's subscription to one topic filter. A shared subscription, or a filter that names a queue
// or a remote destination, has its own consumer. Every other filter is a binding of the session's queue.
type subscription struct {
	session  *session
	options  atomic.Pointer[packets.Subscription]
	to       destinations.Resolution
	guard    *destinations.Guard // nil after a restart, until the client reconnects
	filter   string              // in canonical form
	selector *broker.Selector
	queue    broker.Queue
	consumer broker.Consumer
	shared   broker.ID // ID of the shared subscription; zero for other filters, including queues
	held     int       // number of unsettled deliveries; guarded by session.mu
	release  func()    // returns its share of the user's subscription limit; nil if it has none
	entry    *journal.Entry
	size     int // bytes reserved for it

	// Filters that differ only in spelling, such as a/b and topic:///a/b, form a linked list. Only the binding of the
	// newest is in effect.
	binding      broker.Binding
	older, newer *subscription
}

// Deliver implements broker.Receiver.
func (sub *subscription) Deliver(d *broker.Delivery) {
	sub.session.sendOrPark(&flight{
		delivery: d, subscription: sub, consumer: sub.consumer, qos: min(d.QoS(), sub.options.Load().Qos),
	})
}

// Ended implements broker.EndReceiver. MQTT has no packet that cancels one subscription when a peer refuses it.
func (sub *subscription) Ended(cause error) {
	if sub.to.Host == "" {
		return
	}
	sub.session.mu.Lock()
	defer sub.session.mu.Unlock()
	if c := sub.session.connection; c != nil {
		c.source.Stop(cause)
	}
}

// open creates the subscription's consumer, which receives nothing until it is granted credit. If the queue was deleted
// meanwhile, open resolves the filter again, which can recreate the queue.
func (sub *subscription) open(c *connection) error {
	priority, _ := strconv.Atoi(sub.to.Parameter("consumer-priority")) // it was checked; empty: 0
	options := broker.ConsumerOptions{Priority: priority, Origin: c.origin, Guard: sub.guard}
	if sub.shared == (broker.ID{}) { // a group's selector is part of its binding
		options.Selector = sub.selector
	}
	consumer := broker.Consumer(nil)
	err := broker.ErrNoAddress
	consume := func() { consumer, err = sub.queue.Consume(sub, options) }
	if sub.queue != nil { // a restored subscription has not looked its queue up
		c.awaitPeer(sub.to.Host, consume)
	}
	if errors.Is(err, broker.ErrNoAddress) && sub.shared == (broker.ID{}) {
		r, problem := c.resolve(sub.options.Load().Filter)
		if problem != nil {
			return problem
		}
		if r.Destination != sub.to.Destination { // the guard covers only the old destination
			return fmt.Errorf("the filter now means %s, and not %s", r.Destination, sub.to.Destination)
		}
		if sub.queue, err = c.server.Broker.Queue(r.Destination); err != nil {
			return err
		}
		c.awaitPeer(sub.to.Host, consume)
	}
	if err != nil {
		return err
	}
	sub.consumer = consumer
	return nil
}

// close closes the subscription's consumer, which returns its unsettled messages to the queue.
func (sub *subscription) close() {
	if sub.consumer == nil {
		return
	}
	sub.consumer.Close()
	sub.consumer = nil
}

// leave ends the subscription.
func (sub *subscription) leave() {
	if sub.consumer != nil {
		sub.session.retire(sub)
	}
	if sub.bound() {
		sub.unbind()
	} else if sub.shared != (broker.ID{}) {
		sub.session.server.leave(sub.shared)
	}
}

// bound reports whether the filter is a binding of the session's queue.
func (sub *subscription) bound() bool { return sub.binding.Data != nil }

// bind adds the filter to the session's queue.
func (sub *subscription) bind() error {
	s := sub.session
	if err := s.queue.TryBind(sub.binding); err != nil {
		return err
	}
	sub.link()
	return nil
}

func (sub *subscription) link() {
	s := sub.session
	sub.older = s.bindings[sub.filter]
	if sub.older != nil {
		sub.older.newer = sub
	}
	s.bindings[sub.filter] = sub
}

func (sub *subscription) unbind() {
	s := sub.session
	older := sub.older
	newer := sub.newer
	sub.older = nil
	sub.newer = nil
	if older != nil {
		older.newer = newer
	}
	switch {
	case newer != nil:
		newer.older = older
	case older != nil:
		s.bindings[sub.filter] = older
		s.queue.Bind(older.binding)
	default:
		delete(s.bindings, sub.filter)
		s.queue.Unbind(sub.filter)
	}
}

// remove ends the subscription to a filter, which must exist. The caller holds s.filtersMu.
func (s *session) remove(filter string) {
	sub := s.filters[filter]
	delete(s.filters, filter)
	s.record.journal.Delete(sub.entry)
	sub.leave()
	sub.uncount()
}

// count charges the subscription to the login's limits and to the memory budget. uncount reverses it.
func (sub *subscription) count(login *auth.Login, filter string) (err error) {
	s := sub.session
	if sub.release, err = login.Subscribe(len(s.filters)); err != nil {
		return err
	}
	sub.size = subscriptionSize + len(filter)
	if err = s.idleAccount.Reserve(sub.size); err != nil {
		sub.release()
	}
	return err
}

func (sub *subscription) uncount() {
	if sub.release != nil {
		sub.release()
	}
	sub.session.idleAccount.Release(sub.size)
}

func (c *connection) subscribe(p *packets.Packet) error {
	if code := p.SubscribeValidate(); code != packets.CodeSuccess {
		return code
	}
	codes := make([]byte, len(p.Filters))
	var begin []func()
	var reasons []string
	selector, invalid := readSelector(p)
	for i, f := range p.Filters {
		if f.NoLocal && strings.HasPrefix(f.Filter, "$share/") {
			return packets.ErrProtocolViolationInvalidSharedNoLocal
		}
		if f.RetainHandling > 2 {
			return packets.ErrProtocolViolation
		}
		if c.bridge {
			f.NoLocal = true
			f.RetainAsPublished = true
		}
		var later func()
		err := invalid
		if err == nil {
			later, err = c.addSubscription(f, selector)
		}
		codes[i] = f.Qos
		if err != nil {
			codes[i] = c.subackCode(err)
			if len(reasons) < maxReasons {
				reasons = append(reasons, fmt.Sprintf("%.100q: %v", f.Filter, err))
			}
		} else if later != nil {
			begin = append(begin, later)
		}
	}
	c.send(&packets.Packet{
		FixedHeader: packets.FixedHeader{Type: packets.Suback}, PacketID: p.PacketID, ReasonCodes: codes,
		Properties: packets.Properties{ReasonString: strings.Join(reasons, "; ")},
	})
	for _, later := range begin {
		later()
	}
	return nil
}

// addSubscription creates or replaces the subscription to a filter. begin, if not nil, starts the delivery of queued or
// retained messages. Call it after sending the SUBACK, because clients expect that order.
func (c *connection) addSubscription(f packets.Subscription, selector *broker.Selector) (begin func(), err error) {
	s := c.session
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	f.Filter = strings.Clone(f.Filter) // it points into the packet
	sub := &subscription{session: s, selector: selector}
	before := s.filters[f.Filter]
	if before != nil {
		sub.release = before.release
		sub.size = before.size
	} else if err := sub.count(c.login, f.Filter); err != nil {
		return nil, err
	}
	r, err := c.resolve(f.Filter)
	if more := subscriptionSize + len(f.Filter) + selector.Size() - sub.size; err == nil && more > 0 {
		// The session keeps the selector while it is offline, when the broker has no consumer to charge.
		if err = s.idleAccount.Reserve(more); err == nil {
			sub.size += more
			cmp.Or(before, sub).size = sub.size
		}
	}
	ticket := s.server.Broker.Local().Admission().Accepted() // a reconnecting client must be able to resubscribe
	if err == nil && (before == nil || selector.Size() > before.selector.Size()) {
		ticket, err = s.record.admit(s.name, len(f.Filter)+len(r.Name)+len(selector.String()))
	}
	if err == nil && before != nil && before.consumer != nil && before.to.Destination == r.Destination &&
		before.selector.String() == selector.String() {
		before.options.Store(&f) // keep the consumer, so that its deliveries continue
		s.record.filter(ticket, before, before)
		return nil, nil
	}
	if err == nil {
		err = sub.start(c, &f, &r)
	}
	if err != nil {
		if before == nil {
			sub.uncount()
		}
		return nil, err
	}
	s.record.filter(ticket, sub, before)
	s.filters[f.Filter] = sub
	if before != nil {
		c.awaitPeer(before.to.Host, before.leave)
	}
	switch {
	case sub.consumer != nil:
		return func() { sub.consumer.Grant(window) }, nil
	case f.RetainHandling == 2, f.RetainHandling == 1 && before != nil:
		return nil, nil
	}
	add := s.queue.AddAsOfNow()
	return func() { sub.addRetained(add) }, nil
}

// configure decides whether the filter reads a queue, joins a group, or is a binding of the session's queue.
func (sub *subscription) configure(f *packets.Subscription, r *destinations.Resolution, origin string) {
	sub.to = *r
	sub.filter = r.Name
	sub.options.Store(f)
	switch {
	case r.Routing == address.Anycast || r.Queue != "" || r.Host != "":
	case r.Group != "":
		sub.shared = broker.ID{Protocol: shareProtocol, Owner: r.Group, Name: r.Name}
		sub.shared.User = sub.selector.String() // each selector forms its own group, as each filter does
		sub.binding = broker.Binding{Filter: r.Name, Pattern: r.Pattern, QoS: 2, Selector: sub.selector}
	default:
		sub.binding = broker.Binding{Filter: r.Name, Pattern: r.Pattern, QoS: f.Qos, Data: sub, Selector: sub.selector}
		if f.NoLocal {
			sub.binding.NoLocal = origin
		}
	}
}

// admit puts the subscription under the permissions of a connection's login.
func (sub *subscription) admit(c *connection) {
	sub.guard = c.server.Resolver.Guard(c.login, destinations.Consume, sub.to)
	sub.binding.Guard = sub.guard.Binding(0, nil).Guard
}

// start connects the subscription to the broker.
func (sub *subscription) start(c *connection, f *packets.Subscription, r *destinations.Resolution) (err error) {
	sub.configure(f, r, c.origin)
	sub.admit(c)
	switch {
	case r.Host != "" && r.Routing == address.Multicast && r.Queue == "" && r.Group != "":
		return broker.LocalOnly("shared")
	case r.Host != "" && f.NoLocal:
		return broker.LocalOnly("no-local")
	case sub.bound():
		return sub.bind()
	case sub.shared != (broker.ID{}):
		sub.queue, err = c.server.join(sub.shared, sub.binding)
	default:
		sub.queue, err = c.server.Broker.Queue(r.Destination)
	}
	if err != nil {
		return err
	}
	if err = sub.open(c); err != nil {
		sub.leave()
	}
	return err
}

func (sub *subscription) addRetained(add func(*broker.Message, broker.Binding)) {
	for _, m := range sub.session.server.Broker.Retained(sub.filter, sub.binding.Pattern) {
		if sub.binding.NoLocal != "" && sub.binding.NoLocal == m.Origin { // [MQTT-3.8.3-3]
			continue
		}
		stored := *m
		stored.Stored = true
		add(&stored, sub.binding)
	}
}

func (c *connection) resolve(filter string) (destinations.Resolution, error) {
	return c.server.Resolver.Resolve(destinations.Request{
		Transport: destinations.MQTT, Name: filter, Use: destinations.Consume, User: c.login.User(),
	})
}

func (c *connection) unsubscribe(p *packets.Packet) error {
	if code := p.UnsubscribeValidate(); code != packets.CodeSuccess {
		return code
	}
	codes := make([]byte, len(p.Filters))
	c.session.filtersMu.Lock()
	for i, f := range p.Filters {
		if sub := c.session.filters[f.Filter]; sub != nil {
			c.awaitPeer(sub.to.Host, func() { c.session.remove(f.Filter) })
		} else {
			codes[i] = packets.CodeNoSubscriptionExisted.Code
		}
	}
	c.session.filtersMu.Unlock()
	c.send(&packets.Packet{
		FixedHeader: packets.FixedHeader{Type: packets.Unsuback}, PacketID: p.PacketID, ReasonCodes: codes,
	})
	return nil
}
