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
func (x *subscription) Deliver(d *broker.Delivery) {
	x.session.launch(&flight{delivery: d, subscription: x, consumer: x.consumer, qos: min(d.QoS(), x.options.Load().Qos)})
}

// Ended implements broker.EndReceiver. MQTT has no packet that cancels one subscription when a peer refuses it.
func (x *subscription) Ended(cause error) {
	if x.to.Host == "" {
		return
	}
	x.session.mu.Lock()
	defer x.session.mu.Unlock()
	if c := x.session.connection; c != nil {
		c.source.Stop(cause)
	}
}

// open creates the subscription's consumer, which receives nothing until it is granted credit. If the queue was deleted
// meanwhile, open resolves the filter again, which can recreate the queue.
func (x *subscription) open(c *connection) error {
	priority, _ := strconv.Atoi(x.to.Parameter("consumer-priority")) // it was checked; empty: 0
	options := broker.ConsumerOptions{Priority: priority, Origin: c.origin, Guard: x.guard}
	if x.shared == (broker.ID{}) { // a group's selector is part of its binding
		options.Selector = x.selector
	}
	consumer := broker.Consumer(nil)
	err := broker.ErrNoAddress
	if x.queue != nil { // a restored subscription has not looked its queue up
		consumer, err = x.queue.Consume(x, options)
	}
	if errors.Is(err, broker.ErrNoAddress) && x.shared == (broker.ID{}) {
		r, problem := c.resolve(x.options.Load().Filter)
		if problem != nil {
			return problem
		}
		if r.Destination != x.to.Destination { // the guard covers only the old destination
			return fmt.Errorf("the filter now means %s, and not %s", r.Destination, x.to.Destination)
		}
		if x.queue, err = c.server.Broker.Queue(r.Destination); err != nil {
			return err
		}
		consumer, err = x.queue.Consume(x, options)
	}
	if err != nil {
		return err
	}
	x.consumer = consumer
	return nil
}

// close closes the subscription's consumer, which returns its unsettled messages to the queue.
func (x *subscription) close() {
	if x.consumer == nil {
		return
	}
	x.consumer.Close()
	x.consumer = nil
}

// leave ends the subscription.
func (x *subscription) leave() {
	if x.consumer != nil {
		x.session.retire(x)
	}
	if x.bound() {
		x.unbind()
	} else if x.shared != (broker.ID{}) {
		x.session.server.part(x.shared)
	}
}

// bound reports whether the filter is a binding of the session's queue.
func (x *subscription) bound() bool { return x.binding.Data != nil }

// bind adds the filter to the session's queue.
func (x *subscription) bind() error {
	s := x.session
	if err := broker.StageChange(s.server.Broker, broker.Bind{Queue: s.queue, Binding: x.binding}); err != nil {
		return err
	}
	x.link()
	return nil
}

func (x *subscription) link() {
	s := x.session
	x.older = s.bindings[x.filter]
	if x.older != nil {
		x.older.newer = x
	}
	s.bindings[x.filter] = x
}

func (x *subscription) unbind() {
	s := x.session
	older := x.older
	newer := x.newer
	x.older = nil
	x.newer = nil
	if older != nil {
		older.newer = newer
	}
	switch {
	case newer != nil:
		newer.older = older
	case older != nil:
		s.bindings[x.filter] = older
		s.queue.Bind(older.binding)
	default:
		delete(s.bindings, x.filter)
		s.queue.Unbind(x.filter)
	}
}

// remove ends the subscription to a filter, and reports whether there was one. The caller holds s.filtersMu.
func (s *session) remove(filter string) bool {
	x := s.filters[filter]
	if x == nil {
		return false
	}
	delete(s.filters, filter)
	s.record.journal.Delete(x.entry)
	x.leave()
	x.uncount()
	return true
}

// count charges the subscription to the login's limits and to the memory budget. uncount reverses it.
func (x *subscription) count(login *auth.Login, filter string) (err error) {
	s := x.session
	if x.release, err = login.Subscribe(len(s.filters)); err != nil {
		return err
	}
	x.size = subscriptionSize + len(filter)
	if err = s.account.Reserve(x.size); err != nil {
		x.release()
	}
	return err
}

func (x *subscription) uncount() {
	if x.release != nil {
		x.release()
	}
	x.session.account.Release(x.size)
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
			later, err = c.take(f, selector)
		}
		codes[i] = f.Qos
		if err != nil {
			codes[i] = c.refusal(err)
			if len(reasons) < mostReasons {
				reasons = append(reasons, fmt.Sprintf("%.100q: %v", f.Filter, err))
			}
		} else if later != nil {
			begin = append(begin, later)
		}
	}
	c.send(&packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Suback}, PacketID: p.PacketID, ReasonCodes: codes, Properties: packets.Properties{ReasonString: strings.Join(reasons, "; ")}})
	for _, later := range begin {
		later()
	}
	return nil
}

// take creates or replaces the subscription to a filter. begin, if not nil, starts the delivery of queued or retained
// messages. Call it after sending the SUBACK, because clients expect that order.
func (c *connection) take(f packets.Subscription, selector *broker.Selector) (begin func(), err error) {
	s := c.session
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	f.Filter = strings.Clone(f.Filter) // it points into the packet
	x := &subscription{session: s, selector: selector}
	before := s.filters[f.Filter]
	if before != nil {
		x.release = before.release
		x.size = before.size
	} else if err := x.count(c.login, f.Filter); err != nil {
		return nil, err
	}
	r, err := c.resolve(f.Filter)
	if more := subscriptionSize + len(f.Filter) + selector.Size() - x.size; err == nil && more > 0 {
		// The session keeps the selector while it is offline, when the broker has no consumer to charge.
		if err = s.account.Reserve(more); err == nil {
			x.size += more
			cmp.Or(before, x).size = x.size
		}
	}
	ticket := broker.AdmissionOf(s.server.Broker).Accepted() // a reconnecting client must be able to resubscribe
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
		err = x.start(c, &f, &r)
	}
	if err != nil {
		if before == nil {
			x.uncount()
		}
		return nil, err
	}
	s.record.filter(ticket, x, before)
	s.filters[f.Filter] = x
	if before != nil {
		before.leave()
	}
	switch {
	case x.consumer != nil:
		return func() { x.consumer.Grant(window) }, nil
	case f.RetainHandling == 2, f.RetainHandling == 1 && before != nil:
		return nil, nil
	}
	return x.addRetained, nil
}

// configure decides whether the filter reads a queue, joins a group, or is a binding of the session's queue.
func (x *subscription) configure(f *packets.Subscription, r *destinations.Resolution, origin string) {
	x.to = *r
	x.filter = r.Name
	x.options.Store(f)
	switch {
	case r.Routing == address.Anycast || r.Queue != "" || r.Host != "":
	case r.Group != "":
		x.shared = broker.ID{Protocol: shareProtocol, Owner: r.Group, Name: r.Name}
		x.shared.User = x.selector.String() // each selector forms its own group, as each filter does
		x.binding = broker.Binding{Filter: r.Name, Pattern: r.Pattern, QoS: 2, Selector: x.selector}
	default:
		x.binding = broker.Binding{Filter: r.Name, Pattern: r.Pattern, QoS: f.Qos, Data: x, Selector: x.selector}
		if f.NoLocal {
			x.binding.NoLocal = origin
		}
	}
}

// admit puts the subscription under the permissions of a connection's login.
func (x *subscription) admit(c *connection) {
	x.guard = c.server.Resolver.Guard(c.login, destinations.Consume, x.to)
	x.binding.Guard = x.guard.Binding(0, nil).Guard
}

// start connects the subscription to the broker.
func (x *subscription) start(c *connection, f *packets.Subscription, r *destinations.Resolution) (err error) {
	x.configure(f, r, c.origin)
	x.admit(c)
	switch {
	case r.Host != "" && r.Routing == address.Multicast && r.Queue == "" && r.Group != "":
		return broker.LocalOnly("shared")
	case r.Host != "" && f.NoLocal:
		return broker.LocalOnly("no-local")
	case x.bound():
		return x.bind()
	case x.shared != (broker.ID{}):
		x.queue, err = c.server.join(x.shared, x.binding)
	default:
		x.queue, err = c.server.Broker.Queue(r.Destination)
	}
	if err != nil {
		return err
	}
	if err = x.open(c); err != nil {
		x.leave()
	}
	return err
}

func (x *subscription) addRetained() {
	for _, m := range x.session.server.Broker.Retained(x.filter, x.binding.Pattern) {
		if x.binding.NoLocal != "" && x.binding.NoLocal == m.Origin { // [MQTT-3.8.3-3]
			continue
		}
		stored := *m
		stored.Stored = true
		x.session.queue.Add(&stored, x.binding)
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
		if !c.session.remove(f.Filter) {
			codes[i] = packets.CodeNoSubscriptionExisted.Code
		}
	}
	c.session.filtersMu.Unlock()
	c.send(&packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Unsuback}, PacketID: p.PacketID, ReasonCodes: codes})
	return nil
}
