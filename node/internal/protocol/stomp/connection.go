package stomp

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
	"github.com/hyroute/hyroute/node/internal/writer"
	"github.com/hyroute/hyroute/runtime/address"
)

// connection is the state of one client connection. The goroutine that runs Server.Serve owns it; deliveries reach the
// client through the writer.
type connection struct {
	server  *Server
	remote  string
	source  *inbound.Reader
	account *budget.Account
	// idleAccount is charged for subscriptions, and account for traffic.
	idleAccount *budget.Account
	reader      *Reader
	input       inbound.Input[*Frame]
	writer      *writer.Writer[outgoing]
	version     stompheader.Version // 0 until CONNECT has succeeded
	login       *auth.Login
	client      string // the client-id header, which scopes the names of durable subscriptions
	session     string
	beats       *time.Ticker

	forwards     inbound.Pipeline
	acknowledges bool // the client has subscribed in a mode that needs ACKs

	subscriptionsMu sync.Mutex               // held to change subscriptions, and by other goroutines to read them
	subscriptions   map[string]*subscription // keyed by the id that the client chose
	bySerial        map[uint64]*subscription // keyed by subscription.serial
	lastSerial      uint64                   // the last subscription.serial assigned
	temporaries     map[string]*temporary    // keyed by the name that the client chose
	transactions    map[string]*transaction
	held            int      // total size of the open transactions, in bytes
	last            resolved // cached, because most clients keep sending to one destination
}

// resolved is a cached resolution of a destination name. It is valid while the configuration version and the user stay
// the same.
type resolved struct {
	name, hint string
	version    uint64
	user       *destinations.User
	to         address.Destination
	adopted    bool
}

// temporary is a destination that is deleted when the connection ends.
type temporary struct {
	address.Destination
	subscriptions int
	release       func() // returns its share of the limits, where it counts as one subscription
}

func (c *connection) id() string {
	if c.session == "" {
		c.session = rand.Text()
	}
	return c.session
}

// handle executes a client frame and sends the receipt, if the frame asks for one.
func (c *connection) handle(f *Frame) error {
	if c.version == 0 {
		if f.Command != "CONNECT" && f.Command != "STOMP" {
			return faultf("NOT_CONNECTED", "the first frame must be CONNECT")
		}
		return c.connect(f)
	}
	err := c.source.Denied()
	if err != nil {
		return err
	}
	if f.Command != "SEND" {
		if err := c.forwards.Wait(); err != nil {
			return err
		}
	}
	switch f.Command {
	case "SEND":
		if err = c.send(f); err == errForwarded {
			return nil
		}
		err = cmp.Or(c.forwards.Wait(), err) // a receipt also covers all earlier frames
	case "SUBSCRIBE":
		err = c.subscribe(f)
	case "UNSUBSCRIBE":
		err = c.unsubscribe(f)
	case "ACK", "NACK":
		err = c.acknowledge(f)
	case "BEGIN", "COMMIT", "ABORT":
		err = c.transact(f)
	case "DISCONNECT":
		// End the subscriptions before the receipt, so that other consumers can get the unacknowledged messages by
		// then.
		c.end(slices.Collect(maps.Values(c.subscriptions))...)
		err = errDisconnected
	default:
		return faultf("MALFORMED", "unexpected %s frame from a connected client", f.Command)
	}
	if err != nil && err != errDisconnected {
		return err
	}
	if receipt, ok := f.Get("receipt"); ok {
		c.sendReceipt(receipt)
		if len(receipt) > smallReceipt {
			c.flush() // a client that does not read must not pile up large receipts
		}
	}
	return err
}

// send handles SEND. It resolves the destination immediately, even inside a transaction.
func (c *connection) send(f *Frame) error {
	size := len(f.Body)
	for _, h := range f.Headers {
		size += len(h.Key) + len(h.Value)
	}
	if err := c.server.checkHeaders(f); err != nil {
		return err
	}
	if err := c.source.Pace(c.login, size, nil); err != nil {
		return err
	}
	r, err := c.target(f)
	if err != nil {
		return err
	}
	m, err := c.message(f, r.to)
	if err != nil {
		return err
	}
	m.Mandatory = r.adopted
	m.User = r.user.ID()
	m.Info = r.user.Details()
	t, err := c.transaction(f, size+32*len(f.Headers))
	if err != nil {
		return err
	}
	if t == nil && m.To.Host != "" && len(f.Value("receipt")) <= smallReceipt {
		return c.forward(f, m)
	}
	if t == nil {
		if err := c.forwards.Wait(); err != nil {
			return err
		}
		return c.deliver([]sending{{frame: f, message: m}}, nil, r.user)
	}
	t.sends = append(t.sends, sending{frame: f, message: m})
	return c.account.Reserve(sendingSize)
}

func (c *connection) target(f *Frame) (resolved, error) {
	name, ok := f.Get("destination")
	if !ok {
		return resolved{}, faultf("MALFORMED", "SEND needs a destination header")
	}
	hint := f.Value("destination-type")
	version := c.server.Resolver.Version()
	user := c.login.User()
	if l := &c.last; l.name == name && l.hint == hint && l.version == version && l.user == user {
		return c.last, nil
	}
	r, err := c.resolve(name, hint, destinations.Send)
	if err != nil {
		return resolved{}, err
	}
	c.last = resolved{name, hint, version, user, r.Destination, r.Adopted}
	return c.last, nil
}

// resolve resolves a destination name for this client, and creates a temporary destination on its first use. A
// temporary destination has two names: the client's own alias, and a generated name that other clients use.
func (c *connection) resolve(name, hint string, use destinations.Use) (r destinations.Resolution, err error) {
	if err := checkDestination(name); err != nil {
		return r, err
	}
	request := destinations.Request{
		Transport: destinations.STOMP, Name: name, Type: hint, Use: use, User: c.login.User(), Owner: c.id(),
	}
	if t := c.temporaries[name]; t != nil {
		request.Name = t.String()
	} else if d, ok := c.server.Resolver.Temporary(destinations.STOMP, name); ok {
		request.Name = ""
		request.Type = d.Routing.String()
		request.Dynamic = true
		return c.createTemporary(name, request)
	}
	return c.server.Resolver.Resolve(request)
}

func (c *connection) createTemporary(name string, request destinations.Request) (r destinations.Resolution, err error) {
	release, err := c.count(len(c.temporaries), len(name))
	if err != nil {
		return r, err
	}
	if r, err = c.server.Resolver.Resolve(request); err != nil {
		release()
		return r, err
	}
	c.temporaries[name] = &temporary{Destination: r.Destination, release: release}
	return r, nil
}

// message converts a SEND frame to a broker message.
func (c *connection) message(f *Frame, to address.Destination) (*broker.Message, error) {
	_, bytes := f.Get("content-length")
	m := &broker.Message{
		To: to, Body: f.Body, QoS: 1, Origin: c.id(), Text: !bytes, ContentType: f.Value("content-type"),
		CorrelationID: correlationCodec(c.version).Data(f.Value("correlation-id")),
		Group:         cmp.Or(f.Value("message-group"), f.Value("JMSXGroupID"), f.Value("_AMQ_GROUP_ID")),
		LastValue:     cmp.Or(f.Value("last-value"), f.Value("_AMQ_LVQ_NAME")),
	}
	if kind := strings.ToLower(f.Value("amq-msg-type")); kind == "text" || kind == "bytes" {
		m.Text = kind == "text"
	}
	if strings.EqualFold(f.Value("persistent"), "true") {
		c.server.warnNotPersistent()
	}
	if name := f.Value("reply-to"); name != "" {
		var err error
		if m.ReplyTo, err = c.qualified(name); err != nil {
			return nil, err
		}
	}
	for _, h := range f.Headers {
		switch h.Key {
		case "destination", "destination-type", "receipt", "transaction", "content-length", "content-type",
			"correlation-id", "reply-to", "message-group", "JMSXGroupID", "last-value":
		case typesHeader:
		case "expires", "expiration":
			ms, err := strconv.ParseInt(h.Value, 10, 64)
			if err != nil || ms < 0 {
				return nil, faultf("MALFORMED", "%s must be a number of milliseconds, got %.40q", h.Key, h.Value)
			}
			if h.Key == "expiration" && ms > 0 {
				ms = time.Now().UnixMilli() + min(ms, neverExpires)
			}
			if ms > 0 && ms < time.Now().UnixMilli()+neverExpires && m.Expires.IsZero() { // ms is Unix time here
				m.Expires = time.UnixMilli(ms)
			}
		default:
			if !destinations.IsUserHeader(h.Key) {
				m.Headers = append(m.Headers, broker.Header(h))
			}
		}
	}
	return m, c.server.readProperties(f, m)
}

// neverExpires is 100 years in milliseconds. Some clients give a time at least this far ahead to mean "no expiry".
const neverExpires = 100 * 365 * 24 * 3600 * 1000

// qualified returns the fully qualified form of a reply-to name, because a bare name may resolve differently by the
// time it is used. For a temporary destination it also subscribes the client implicitly, because clients written for
// some other brokers never subscribe to their reply queue.
func (c *connection) qualified(name string) (string, error) {
	if _, ok := c.server.Resolver.Temporary(destinations.STOMP, name); !ok {
		reply := destinations.Request{Transport: destinations.STOMP, Name: name, User: c.login.User()}
		return c.server.Resolver.ReplyTo(reply)
	}
	if t := c.temporaries[name]; t == nil || t.subscriptions == 0 {
		if err := c.subscribe(&Frame{Command: "SUBSCRIBE", Headers: []Header{{"id", name}, {"destination", name}}}); err != nil {
			return "", err
		}
		c.subscriptions[name].implied = true
	}
	return c.temporaries[name].String(), nil
}

// leave releases everything that the connection holds: its login, subscriptions, temporary destinations and memory.
func (c *connection) leave() {
	if c.beats != nil {
		c.beats.Stop()
	}
	if c.login != nil {
		c.login.Close()
	}
	c.writer.Close() // must precede s.close, so that written ack:auto messages are settled and not redelivered
	for _, s := range c.subscriptions {
		s.close()
		s.release()
	}
	for _, t := range c.temporaries {
		c.server.Broker.Delete(t.Destination)
		t.release()
	}
	c.account.Close()
	c.idleAccount.Close()
}

// end stops the subscriptions, waits until their in-flight messages are written, and then returns the unacknowledged
// messages to their queues.
func (c *connection) end(all ...*subscription) {
	for _, s := range all {
		if s.consumer != nil {
			s.consumer.Suspend()
		}
	}
	c.flush()
	for _, s := range all {
		s.close()
	}
}

// flush waits until all frames so far are written, or the connection has failed.
func (c *connection) flush() {
	written := make(chan struct{})
	c.writer.Put(outgoing{flushed: written})
	select {
	case <-written:
	case <-c.writer.Done():
	}
}

// outgoing is an item in the writer's queue: a frame, a delivery or a flush marker. The zero value is a heart-beat.
type outgoing struct {
	frame        *Frame
	delivery     *broker.Delivery
	subscription *subscription
	number       uint64
	flushed      chan struct{} // flush marker: closed once all earlier items are written
}

// awaitStored holds receipts and messages back until the changes behind them are on disk.
func (c *connection) awaitStored(items []outgoing) error {
	if slices.ContainsFunc(items, func(o outgoing) bool { return o.frame != nil || o.delivery != nil }) {
		return c.server.Broker.Sync()
	}
	return nil
}

func (c *connection) encode(b []byte, o outgoing) []byte {
	switch {
	case o.frame != nil:
		return o.frame.Append(b, c.version)
	case o.delivery != nil:
		if c.writer.ReserveHeaders(c.account, o.delivery.Message) != nil {
			return o.subscription.omit(b, o.delivery, o.number)
		}
		o.delivery.Seen() // the write can still fail, but the client may have seen the message
		return o.subscription.append(b, o.delivery, o.number)
	case o.flushed != nil:
		return b
	}
	return append(b, '\n')
}

// written is called after the items were written. It completes flushes, accepts ack:auto deliveries and replenishes
// their credit.
func (c *connection) written(items []outgoing) {
	for i := range items {
		if items[i].flushed != nil {
			close(items[i].flushed)
		}
		if s := items[i].subscription; s != nil && s.ack == ackAuto && s.consumer != nil {
			items[i].delivery.Accept() // does nothing if it was omitted
			s.consumer.Grant(1)
		}
	}
}

// readMessageID parses the ID in an ACK or NACK. The message-id and ack headers of a MESSAGE both carry this ID.
func readMessageID(id string) (session string, subscription, number uint64, ok bool) {
	parts := strings.Split(id, "-")
	if len(parts) != 3 {
		return "", 0, 0, false
	}
	subscription, err := strconv.ParseUint(parts[1], 10, 64)
	number, too := strconv.ParseUint(parts[2], 10, 64)
	return parts[0], subscription, number, err == nil && too == nil
}
