package stomp

import (
	"bytes"
	"cmp"
	"github.com/hyroute/hyroute/internal/stompheader"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
	"github.com/hyroute/hyroute/node/internal/wallclock"
	"github.com/hyroute/hyroute/runtime/address"
)

type ackMode uint8

const (
	ackAuto       ackMode = iota
	ackCumulative         // client
	ackEach               // client-individual
)

// Default prefetch counts: how many unsettled messages a subscription may have. prefetchAuto applies to ack:auto.
// prefetch applies to the other modes, where the prefetch-count header overrides it.
const (
	prefetchAuto = 256
	prefetch     = 1000
)

// subscription implements broker.Receiver.
type subscription struct {
	connection *connection
	id         string
	serial     uint64 // sequence number among the connection's subscriptions, from 1
	prefix     string // prefix of the message-id headers
	named      bool   // the client gave an id; in STOMP 1.0 the destination can serve as the id
	implied    bool   // created for a reply-to header; an explicit SUBSCRIBE to the destination replaces it
	ack        ackMode
	form       address.Form // how the client spelled the destination; MESSAGE frames spell it alike
	alias      string       // what the client calls a temporary destination
	to         address.Destination
	use        destinations.Use // whether the subscription consumes or browses
	guard      *destinations.Guard
	release    func()          // returns its share of the limits and the budget
	consumer   broker.Consumer // nil for a browser
	queue      broker.Queue
	durable    bool

	mu      sync.Mutex
	pending []unsettled // unacknowledged deliveries, sorted by number
	number  uint64      // number of the last delivery
}

type unsettled struct {
	number   uint64
	delivery *broker.Delivery
	credit   int // what settling it grants to the consumer: 1, or 0 after creditEarly
}

// Deliver implements broker.Receiver.
func (s *subscription) Deliver(d *broker.Delivery) {
	s.mu.Lock()
	s.number++
	n := s.number
	if s.ack != ackAuto && s.use == destinations.Consume {
		s.pending = append(s.pending, unsettled{n, d, 1})
	}
	s.mu.Unlock()
	s.connection.writer.Put(outgoing{delivery: d, subscription: s, number: n})
}

// Ended implements broker.EndReceiver. If another domain's node refuses or ends the subscription, Ended closes the
// whole connection, because STOMP has no frame that cancels one subscription.
func (s *subscription) Ended(cause error) {
	if s.to.Host != "" {
		s.connection.source.Stop(cause)
	}
}

// close returns the unacknowledged messages to the queue.
func (s *subscription) close() {
	if s.consumer != nil {
		s.consumer.Close()
	}
}

// acknowledgement is an ACK or a NACK.
type acknowledgement struct {
	subscription uint64 // subscription.serial, or 0 if the subscription has ended and the message was already returned
	number       uint64
	outcome      broker.Outcome
	reason       string // of a NACK
}

// reasonHeader is the NACK header in which the client says why it refuses the message.
const reasonHeader = "reason"

// acknowledge handles ACK and NACK.
func (c *connection) acknowledge(f *Frame) error {
	a, err := c.readAcknowledgement(f)
	if err != nil {
		return err
	}
	t, err := c.transaction(f, len(a.reason))
	if err != nil {
		return err
	}
	if t != nil {
		t.acknowledgements = append(t.acknowledgements, a)
		return nil
	}
	if s := c.bySerial[a.subscription]; s != nil && s.consumer != nil {
		credit := 0
		for _, u := range s.take(a) {
			u.delivery.Giver.Settle(u.delivery, a.outcome)
			credit += u.credit
		}
		s.consumer.Grant(credit)
	}
	return nil
}

// readAcknowledgement parses an ACK or NACK. It tolerates a message that is already settled, by a cumulative ACK or by
// UNSUBSCRIBE, and a message of an earlier connection, which a client may acknowledge after it has reconnected.
func (c *connection) readAcknowledgement(f *Frame) (a acknowledgement, err error) {
	id := f.Value("id")
	if c.version < stompheader.V12 || id == "" {
		id = f.Value("message-id")
	}
	session, serial, n, ok := readMessageID(id)
	s := c.bySerial[serial]
	o := options{frame: f}
	switch {
	case ok && session != c.id(), s == nil && serial > 0 && serial <= c.lastSerial:
		return a, nil
	case s == nil || !s.hasDelivered(n):
		return a, faultf("MALFORMED", "%s of %q, which was not delivered on this connection", f.Command, id)
	case f.Command == "ACK":
		return acknowledgement{serial, n, broker.Accepted, ""}, nil
	case s.ack == ackAuto:
		return a, faultf("MALFORMED", "cannot NACK %q: with ack:auto it was acknowledged on delivery", id)
	}
	reason := f.Value(reasonHeader)
	a = acknowledgement{serial, n, broker.Rejected, strings.Clone(reason[:min(len(reason), broker.MaxReason)])}
	if o.flag(true, "requeue") { // true is the default
		a.outcome = broker.Returned
	}
	return a, o.err
}

// hasDelivered reports whether the subscription has made a delivery with the number n.
func (s *subscription) hasDelivered(n uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return n > 0 && n <= s.number
}

// take removes and returns the deliveries that an acknowledgement settles: the named one and, with ack:client, all
// earlier ones.
func (s *subscription) take(a acknowledgement) []unsettled {
	done := s.remove(a.number, s.ack == ackCumulative)
	if a.reason != "" {
		for _, u := range done {
			u.delivery.Explain(a.reason)
		}
	}
	return done
}

// creditEarly grants the credit that an ACK of the delivery n will free, and leaves the deliveries unsettled.
func (s *subscription) creditEarly(n uint64) {
	s.mu.Lock()
	credit := 0
	i, more := s.find(n)
	for more && s.pending[i].credit > 0 {
		s.pending[i].credit = 0
		credit++
		i--
		more = i >= 0 && s.ack == ackCumulative
	}
	s.mu.Unlock()
	if credit > 0 {
		s.consumer.Grant(credit)
	}
}

// find returns the index of the delivery n in s.pending. The caller holds s.mu.
func (s *subscription) find(n uint64) (int, bool) {
	return slices.BinarySearchFunc(s.pending, n, func(u unsettled, n uint64) int { return cmp.Compare(u.number, n) })
}

func (s *subscription) remove(n uint64, withEarlier bool) []unsettled {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, ok := s.find(n)
	if !ok {
		return nil
	}
	first := i
	if withEarlier {
		first = 0
	}
	done := slices.Clone(s.pending[first : i+1])
	if first == 0 {
		clear(s.pending[:i+1])
		s.pending = s.pending[i+1:]
	} else {
		s.pending = slices.Delete(s.pending, first, i+1)
	}
	return done
}

// omit skips a message whose headers are too large. A browsing subscription gets a placeholder instead.
func (s *subscription) omit(b []byte, d *broker.Delivery, number uint64) []byte {
	if s.use == destinations.Browse {
		return s.append(b, &broker.Delivery{Message: oversize.Placeholder(d.Message, oversize.Headers)}, number)
	}
	d.TooLarge(oversize.Headers)
	s.consumer.Grant(len(s.remove(number, false))) // with ack:auto, connection.written returns the credit
	return b
}

// reservedHeaders holds the header names that the server reserves in a MESSAGE. Application headers with these names
// are dropped.
var reservedHeaders = map[string]bool{
	"destination": true, "message-id": true, "subscription": true, "ack": true, "content-length": true,
	"content-type": true, "correlation-id": true, "message-group": true, "expires": true, "redelivered": true, "": true,
}

// isReplyHeader reports whether a client could take a header for reply-to, which only the node may write.
func isReplyHeader(key string) bool { return destinations.ResemblesHeader(key, "reply-to") }

// append appends the MESSAGE frame for a delivery to b.
func (s *subscription) append(b []byte, d *broker.Delivery, number uint64) []byte {
	v := s.connection.version
	m := d.Message
	id := s.prefix + strconv.FormatUint(number, 10)
	b = append(b, "MESSAGE\n"...)
	b = appendHeader(b, v, "destination", cmp.Or(s.alias, s.form.Write(m.To.Name)))
	b = appendHeader(b, v, "message-id", id)
	if s.named {
		b = appendHeader(b, v, "subscription", s.id)
	}
	if v == stompheader.V12 && s.ack != ackAuto {
		b = appendHeader(b, v, "ack", id)
	}
	for _, h := range []Header{
		{"content-type", m.ContentType}, {"reply-to", m.ReplyTo},
		{"correlation-id", correlationCodec(v).Text(m.CorrelationID)}, {"message-group", m.Group},
	} {
		if h.Value != "" {
			b = appendHeader(b, v, h.Key, h.Value)
		}
	}
	if !m.Expires.IsZero() {
		b = appendHeader(b, v, "expires", strconv.FormatInt(wallclock.Current(m.Expires).UnixMilli(), 10))
	}
	if m.User != "" {
		b = appendHeader(b, v, destinations.UserHeader, m.User)
	}
	if d.Again {
		b = append(b, "redelivered:true\n"...)
	}
	b = appendProperties(b, v, m)
	for _, h := range m.Headers {
		if !reservedHeaders[h.Key] && !destinations.IsUserHeader(h.Key) && !isReplyHeader(h.Key) {
			b = appendHeader(b, v, h.Key, h.Value)
		}
	}
	if !m.Text || bytes.IndexByte(m.Body, 0) >= 0 {
		b = appendLength(b, m.Body)
	}
	return append(s.connection.writer.Append(append(b, '\n'), m.Body), 0)
}
