package stomp

import (
	"cmp"
	"fmt"
	"github.com/hyroute/hyroute/internal/stompheader"
	"strconv"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// subscriptionSize estimates the bytes that a subscription uses, excluding its names and what the broker counts.
const subscriptionSize = 512

// request is what a SUBSCRIBE asks for.
type request struct {
	id, name, durable string
	durableBy         string // the header that only implies a durable subscription
	named             bool
	ack               ackMode
	credit            int
	priority          int
	selector          *broker.Selector

	browse, exclusive, noLocal, autoDelete bool
}

func readRequest(f *Frame, v stompheader.Version) (*request, error) {
	o := options{frame: f}
	req := &request{
		credit:     prefetchAuto,
		priority:   o.lenient().number(0, "consumer-priority", "activemq.priority", "x-priority"),
		browse:     o.flag(false, "browser"),
		exclusive:  o.flag(false, "exclusive"),
		noLocal:    o.flag(false, "no-local", "activemq.noLocal"),
		autoDelete: o.lenient().flag(false, "auto-delete"),
	}
	req.durable, req.durableBy = o.durableName()
	var ok bool
	req.name, ok = f.Get("destination")
	req.id, req.named = f.Get("id")
	if !ok || !req.named && v > stompheader.V10 {
		return nil, faultf("MALFORMED", "SUBSCRIBE needs the destination and id headers")
	} else if !req.named {
		req.id = req.name
	}
	switch mode := f.Value("ack"); mode {
	case "", "auto":
		return req, o.err
	case "client":
		req.ack = ackCumulative
	case "client-individual":
		req.ack = ackEach
	default:
		return nil, faultf("MALFORMED", "ack must be auto, client or client-individual, got %.40q", mode)
	}
	req.credit = prefetch
	if o.lenient().number(-1, "consumer-window-size") == 0 {
		req.credit = 1
	}
	req.credit = min(o.number(req.credit, "prefetch-count", "activemq.prefetchSize"), 1<<20)
	if req.credit < 1 {
		return nil, cmp.Or(o.err, faultf("MALFORMED", "the prefetch count must be at least 1"))
	}
	return req, o.err
}

// subscribe handles SUBSCRIBE. An error ends the connection, which cleans up a subscription that is half open.
func (c *connection) subscribe(f *Frame) error {
	req, err := readRequest(f, c.version)
	if err = cmp.Or(err, c.server.checkHeaders(f)); err != nil {
		return err
	}
	if !c.server.Resolver.IgnoresHeader("selector") {
		if req.selector, err = broker.ParseSelector(f.Value("selector")); err != nil {
			return err
		}
	}
	if s := c.subscriptions[req.name]; s != nil && s.implied {
		c.remove(s)
	}
	s, r, err := c.register(req, f.Value("subscription-type"))
	if err != nil {
		return err
	}
	priority, _ := strconv.Atoi(r.Parameter("consumer-priority")) // validated when the destination name was parsed
	o := broker.ConsumerOptions{Priority: cmp.Or(req.priority, priority), Exclusive: req.exclusive, Origin: c.id()}
	o.Guard = s.guard
	if r.Routing == address.Anycast || r.Queue != "" || r.Host != "" {
		o.Selector = req.selector
		o.NoLocal = req.noLocal && !c.server.Resolver.IgnoresHeader("no-local")
		err = s.openQueue(req, &r)
	} else {
		err = s.openTopic(req, &r)
	}
	if err != nil {
		return err
	}
	if req.browse {
		return s.browse(req.selector)
	}
	consumer, err := s.queue.Consume(s, o)
	if err != nil {
		return err
	}
	s.consumer = consumer
	c.acknowledges = c.acknowledges || req.ack != ackAuto
	consumer.Grant(req.credit)
	return nil
}

// register checks limits and permissions, and adds the subscription to the connection.
func (c *connection) register(req *request, hint string) (s *subscription, r destinations.Resolution, err error) {
	c.subscriptionsMu.Lock()
	defer c.subscriptionsMu.Unlock()
	if c.subscriptions[req.id] != nil {
		return nil, r, faultf("MALFORMED", "the subscription id %q is already in use", req.id)
	}
	c.lastSerial++
	s = &subscription{
		connection: c, id: req.id, named: req.named, ack: req.ack, use: destinations.Consume,
		prefix: fmt.Sprintf("%s-%d-", c.id(), c.lastSerial), serial: c.lastSerial,
	}
	if req.browse {
		s.use = destinations.Browse
	}
	if s.release, err = c.count(len(c.subscriptions), len(req.id)+len(req.name)); err != nil {
		return nil, r, err
	}
	if r, err = c.resolve(req.name, hint, s.use); err != nil {
		s.release()
		return nil, r, err
	}
	s.to = r.Destination
	s.form = r.Form
	s.guard = c.server.Resolver.Guard(c.login, s.use, r)
	if t := c.temporaries[req.name]; t != nil {
		s.alias = req.name
		t.subscriptions++
	}
	c.subscriptions[s.id] = s
	c.bySerial[s.serial] = s
	return s, r, nil
}

// count charges one subscription to the login's limits and to the memory budget. held is the number that the connection
// already has. The caller must call release to undo the charge.
func (c *connection) count(held, nameBytes int) (release func(), err error) {
	uncount, err := c.login.Subscribe(held)
	if err != nil {
		return nil, err
	}
	if err := c.idleAccount.Reserve(subscriptionSize + nameBytes); err != nil {
		uncount()
		return nil, err
	}
	return func() {
		uncount()
		c.idleAccount.Release(subscriptionSize + nameBytes)
	}, nil
}

func (s *subscription) openQueue(req *request, r *destinations.Resolution) (err error) {
	server := s.connection.server
	remoteTopic := r.Routing == address.Multicast && r.Queue == ""
	if remoteTopic && req.durable != "" {
		return broker.LocalOnly("durable")
	}
	if req.autoDelete && !remoteTopic && !r.Temporary {
		server.ignoreHeader("auto-delete", "use /temp-queue/NAME or queue:///NAME?purge-on-no-consumers=true")
	}
	s.queue, err = server.Broker.Queue(r.Destination)
	return err
}

func (s *subscription) openTopic(req *request, r *destinations.Resolution) (err error) {
	c := s.connection
	id := broker.ID{}
	if req.browse {
		return faultf("UNSUPPORTED(browser)", "only a queue can be browsed")
	}
	const needsID = "a durable subscription needs a client-id header on CONNECT"
	switch {
	case req.durable == "":
	case c.client == "" && req.durableBy != "":
		c.server.ignoreHeader(req.durableBy, needsID)
	case c.client == "":
		return faultf("MALFORMED", needsID)
	default:
		s.durable = true
		id = broker.ID{Protocol: destinations.STOMP, User: c.login.User().ID(), Owner: c.client, Name: req.durable}
		c.server.warnNotStored("a STOMP client has a durable subscription")
	}
	if s.queue, err = c.server.Broker.Subscription(id, c.server.Resolver.Settings(r.Name)); err != nil {
		return err
	}
	binding := s.guard.Binding(2, req.selector)
	if req.noLocal {
		binding.NoLocal = c.id()
	}
	if err := s.queue.Collect(binding); err != nil || !s.durable {
		return err
	}
	// Collect keeps an existing binding, with the no-local setting of an earlier connection.
	return s.queue.TryBind(binding)
}

// browse sends copies of the waiting messages, and then the end marker that ActiveMQ clients expect.
func (s *subscription) browse(selector *broker.Selector) error {
	end := &broker.Message{To: s.to, Headers: []broker.Header{{Key: "browser", Value: "end"}}}
	if err := s.queue.BrowsePages(selector, prefetchAuto, s.sendCopies); err != nil {
		return err
	}
	return s.sendCopies([]*broker.Message{end})
}

func (s *subscription) sendCopies(messages []*broker.Message) error {
	c := s.connection
	size := 0
	for _, m := range messages {
		size += 256 + len(m.Body)
	}
	// Charge for the page, because it keeps messages in memory even if they are consumed meanwhile.
	if err := c.account.Reserve(size); err != nil {
		return err
	}
	defer c.account.Release(size)
	for _, m := range messages {
		if err := c.source.Cause(); err != nil {
			return err
		}
		s.Deliver(&broker.Delivery{Message: m})
		c.writer.Wait()
	}
	c.flush()
	return nil
}

func (c *connection) unsubscribe(f *Frame) error {
	id, ok := f.Get("id")
	if !ok {
		id = f.Value("destination")
	}
	s := c.subscriptions[id]
	if s == nil {
		return faultf("MALFORMED", "unknown subscription %q", id)
	}
	o := options{frame: f}
	forget, _ := o.durableName()
	if o.err != nil {
		return o.err
	}
	c.remove(s)
	if s.durable && forget != "" {
		s.queue.Delete()
	}
	return nil
}

// remove ends a subscription. No MESSAGE for it follows.
func (c *connection) remove(s *subscription) {
	c.end(s)
	s.release()
	if s.alias != "" {
		c.temporaries[s.alias].subscriptions--
	}
	c.subscriptionsMu.Lock()
	defer c.subscriptionsMu.Unlock()
	delete(c.subscriptions, s.id)
	delete(c.bySerial, s.serial)
}

// reviewSubscriptions disconnects a client that has lost the permission for a subscription, since STOMP has no frame
// that cancels one. It runs in another goroutine.
func (c *connection) reviewSubscriptions() {
	c.subscriptionsMu.Lock()
	defer c.subscriptionsMu.Unlock()
	for _, s := range c.subscriptions {
		if s.guard.Check() != nil {
			c.source.Stop(faultf("NOT_AUTHORIZED("+string(s.use)+")", "the permission for %s was withdrawn", s.to))
			return
		}
	}
}
