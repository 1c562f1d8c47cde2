package broker

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// A Message is the protocol-independent form of a message. It must not be modified after it is sent.
type Message struct {
	arrival int64 // see Arrival; the first field, so that it is aligned for atomic access

	To            address.Destination // the destination that the sender chose
	Body          []byte
	ContentType   string
	Headers       []Header // application headers, in the sender's order
	ReplyTo       string   // fully qualified
	CorrelationID string
	Expires       time.Time // the message is not delivered after this time; zero means never
	LastValue     string    // in a last-value queue, the message replaces a waiting one with this key
	Group         string    // all messages of a group go to the same consumer
	Origin        string    // identifies the sender's connection
	User          string    // the sender's verified user; empty if anonymous
	Info          string    // the JSON of that user's claim info, as it was at the send
	TraceState    string    // the W3C tracestate of an API call; unlike a header, it reaches only webhooks

	Text   bool  // the body is text
	QoS    uint8 // at 0, the message may be lost with its receiver's connection
	Retain bool  // the message becomes its topic's retained message, which new subscribers get first
	Stored bool  // this copy is delivered because it is the topic's retained message
	// Mandatory makes a send to an Abandoned topic fail with ErrNoAddress. It is for senders that did not ask for a
	// topic.
	Mandatory bool
	// Repeated says that the sender may have sent the message before. Its deliveries have Again from the start.
	Repeated bool
	// LastWill says that there is no sender to refuse. A full subscription misses the message, and the others get it.
	LastWill bool

	Durable    bool           // the sender asked for persistence; a durable broker stores messages either way
	BodyInAMQP bool           // Body is a slice of the AMQP field, and takes no memory of its own
	Bulk       bool           // the sender has many messages in flight, so writes to consumers may be coalesced
	priority   int8           // relative to DefaultPriority
	ID         string         // the sender's message id, if any
	Type       string         // the sender's name for this kind of message: JMSType, or the AMQP subject
	Timestamp  int64          // the send time according to the sender, in Unix milliseconds; 0 if unknown
	DeliverAt  int64          // the earliest delivery time, in Unix milliseconds
	Types      []PropertyType // the types of Headers, by index; headers beyond its end are Untyped
	AMQP       []byte         // the encoded sections of a message that arrived over AMQP, for AMQP receivers

	failure *failure // set on a dead letter
}

// A Header is an application-defined property of a message.
type Header struct{ Key, Value string }

// Header returns the value of the first header with that key, or "" if there is none.
func (m *Message) Header(key string) string {
	for i := range m.Headers {
		if m.Headers[i].Key == key {
			return m.Headers[i].Value
		}
	}
	return ""
}

// Headers that the broker adds to a dead letter.
const (
	OriginalAddress = "original-address"
	OriginalQueue   = "original-queue"
)

func (m *Message) expired(now time.Time) bool { return !m.Expires.IsZero() && !now.Before(m.Expires) }

// size estimates the message's memory in bytes. Settings.Bytes limits the sum of these sizes.
func (m *Message) size() int {
	n := 256 + len(m.Body) + len(m.ContentType) + len(m.ReplyTo) + len(m.CorrelationID) + len(m.LastValue) +
		len(m.Group)
	n += len(m.ID) + len(m.Type) + len(m.Types) + len(m.AMQP) + len(m.TraceState)
	if m.BodyInAMQP {
		n -= len(m.Body)
	}
	for i := range m.Headers {
		n += 32 + len(m.Headers[i].Key) + len(m.Headers[i].Value)
	}
	return n
}

// A Delivery is one attempt to deliver a message to a consumer. Accept, Return or Reject settles it; only the first of
// these calls has an effect. Inside a queue, a Delivery also represents a waiting message.
type Delivery struct {
	Message *Message
	// Matched lists the bindings that matched the message, and must not be modified. It is empty for a message that was
	// sent directly to a queue.
	Matched []*Binding
	// Attempt counts the delivery attempts, including this one.
	Attempt int
	// Again is the redelivered flag: a consumer may have received the message before.
	Again bool
	// suspicion is described at Suspicion.
	suspicion uint8
	// resumed is set by Claim.Resume. The client cannot tell which deliveries follow this one, so its group must wait.
	resumed bool
	// givenUp is described at WasGivenUp.
	givenUp bool
	// minBackoff is the minimum redelivery backoff in milliseconds; see ReturnAfter.
	minBackoff atomic.Uint32
	// Giver is the source of the delivery, and receives its outcome.
	Giver Giver

	consumer       *consumer   // the consumer that holds the delivery; nil while it waits
	blocked        *consumer   // the consumer whose blocked list has the delivery, if any
	group          *heldGroup  // the group whose aside list has the delivery, if any
	backoff        *time.Timer // set while the delivery is in backlog.backoff
	previous, next *Delivery
	number         uint64 // the sequence number, which is the position in the queue
	since          uint64 // the sequence number at arrival; above number if it replaced a last value; 0 while delayed
	position       uint64 // see HistoryPosition
	charge         charge
	decliners      *decliner
	stored         *storedDelivery        // nil if the delivery is not in the journal
	page           *page                  // set in a placeholder for messages on disk
	reason         atomic.Pointer[string] // see Explain
	marks          atomic.Uint32
	expirySlot     slot // in expiry.expiring
}

// The bits of Delivery.marks.
const (
	seenMark uint32 = 1 << iota
	declinedMark
)

// QoS returns the effective QoS: the message's, capped by the highest QoS among the matched bindings.
func (d *Delivery) QoS() uint8 {
	if len(d.Matched) == 0 {
		return d.Message.QoS
	}
	allowed := uint8(0)
	for _, b := range d.Matched {
		allowed = max(allowed, b.QoS)
	}
	return min(allowed, d.Message.QoS)
}

// Seen records that the delivery was sent to the client. If the message returns to the queue, its next delivery has
// Again set.
func (d *Delivery) Seen() { d.marks.Or(seenMark) }

// Unseen undoes Seen, for a delivery that did not reach the client after all.
func (d *Delivery) Unseen() { d.marks.And(^seenMark) }

// Accept acknowledges the delivery, which removes the message from its queue.
func (d *Delivery) Accept() { d.Giver.Settle(d, Accepted) }

// Return puts the message back at its position in the queue. If failed is set, the delivery counts as an attempt.
func (d *Delivery) Return(failed bool) {
	if failed {
		d.Seen()
	} else {
		d.marks.And(^seenMark)
	}
	d.Giver.Settle(d, Returned)
}

// Reject settles the delivery as unprocessable, which makes the message a dead letter.
func (d *Delivery) Reject() { d.Giver.Settle(d, Rejected) }

// WasSeen reports whether the delivery is marked as Seen.
func (d *Delivery) WasSeen() bool { return d.marks.Load()&seenMark != 0 }

// WasGivenUp reports whether Return or Reject has ended the message's attempts. Only their caller may ask.
func (d *Delivery) WasGivenUp() bool { return d.givenUp }

// An Outcome is the way in which a delivery is settled.
type Outcome uint8

// The values of Outcome.
const (
	Accepted Outcome = iota // the message is removed from its queue
	Returned                // the message is requeued; this counts as an attempt if the delivery was Seen
	Rejected                // the message becomes a dead letter
)

// A Giver is a source of deliveries, such as a queue. Settle may be called from any goroutine at any time; only the
// first call for a delivery has an effect.
type Giver interface {
	Settle(d *Delivery, how Outcome)
}

// A list is an intrusive doubly linked list of deliveries, sorted by Delivery.number.
type list struct {
	first, last *Delivery
	recent      *Delivery // search hint for insert: the last delivery that was inserted out of order
	read        *Delivery // search hint for after: the result of its last search
	count       int
}

// insert adds d in sorted position. That is nearly always at one end of the list, or near the previous insertion.
func (l *list) insert(d *Delivery) {
	after := l.last
	if after != nil && d.number < after.number {
		after = l.before(d.number)
		l.recent = d
	}
	l.insertAfter(d, after)
}

// insertAfter inserts d behind after, or at the front if after is nil.
func (l *list) insertAfter(d, after *Delivery) {
	d.previous = after
	if after == nil {
		d.next = l.first
		l.first = d
	} else {
		d.next = after.next
		after.next = d
	}
	if d.next == nil {
		l.last = d
	} else {
		d.next.previous = d
	}
	l.count++
}

// before returns the last delivery with a lower number, or nil. The list must contain a delivery with a higher number.
func (l *list) before(number uint64) *Delivery {
	at := l.recent
	next := l.first
	if at != nil && int64(at.number-number) > int64(number-l.first.number) {
		at = nil // searching from the front is shorter
	}
	for at != nil && at.number > number {
		at = at.previous
	}
	if at != nil {
		next = at.next
	}
	for next.number < number {
		at = next
		next = next.next
	}
	return at
}

// after returns the first delivery with a higher number, if any. Reading a list in order takes constant time a step.
func (l *list) after(number uint64) *Delivery {
	switch {
	case l.last == nil || l.last.number <= number:
		return nil
	case l.first.number > number:
		return l.first
	case l.last.previous.number <= number:
		return l.last
	}
	at := cmp.Or(l.read, l.first)
	for at.number > number {
		at = at.previous
	}
	for at.number <= number {
		at = at.next
	}
	l.read = at
	return at
}

func (l *list) remove(d *Delivery) {
	if d == l.read {
		l.read = d.previous
	}
	if d == l.recent {
		l.recent = cmp.Or(d.previous, d.next)
	}
	if d.previous == nil {
		l.first = d.next
	} else {
		d.previous.next = d.next
	}
	if d.next == nil {
		l.last = d.previous
	} else {
		d.next.previous = d.previous
	}
	d.previous = nil
	d.next = nil
	l.count--
}
