package broker

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// A Message is what travels, whatever protocol brought it. Nobody changes it once it was sent.
type Message struct {
	arrival int64 // see Arrival; first, so that it is aligned for atomic use

	To            address.Destination // where it was sent
	Body          []byte
	ContentType   string
	Headers       []Header // the application's own, in their order
	ReplyTo       string   // fully qualified
	CorrelationID string
	Expires       time.Time // it is not delivered after that; zero: never
	LastValue     string    // it takes the place of one that waits with the same value here
	Group         string    // all of a group go to one consumer
	Origin        string    // the connection that it came from
	User          string    // the sender's verified user; empty if anonymous

	Text   bool  // the body is text
	QoS    uint8 // 0: it may be lost with its receiver's connection
	Retain bool  // it stands for its topic: who subscribes later gets it first
	Stored bool  // it comes because of that
	// Mandatory makes a send to an Abandoned topic fail with ErrNoAddress. It is for senders that did not ask for a topic.
	Mandatory bool

	Durable    bool           // the sender asked for persistence; a durable broker stores messages either way
	BodyInAMQP bool           // Body is part of AMQP, and takes no memory of its own
	Bulk       bool           // its sender has many in flight, so writes to consumers may be coalesced
	priority   int8           // relative to DefaultPriority
	ID         string         // the sender's message id, if any
	Type       string         // the sender's name for this kind of message: JMSType, or the AMQP subject
	Timestamp  int64          // when it was sent according to the sender, in Unix milliseconds; 0 if unknown
	DeliverAt  int64          // it is not delivered before this time, in Unix milliseconds
	Types      []PropertyType // of Headers, by index; those beyond its end are Untyped
	AMQP       []byte         // the encoded sections of a message that arrived over AMQP, for AMQP receivers

	failure *failure // set on a dead letter
}

// Header is a property that an application gave.
type Header struct{ Key, Value string }

// Header is the value of the application's first header of that name; empty: there is none.
func (m *Message) Header(key string) string {
	for i := range m.Headers {
		if m.Headers[i].Key == key {
			return m.Headers[i].Value
		}
	}
	return ""
}

// Headers that a dead letter has.
const (
	OriginalAddress = "original-address"
	OriginalQueue   = "original-queue"
)

func (m *Message) expired(now time.Time) bool { return !m.Expires.IsZero() && !now.Before(m.Expires) }

// size is about what it takes of memory.
func (m *Message) size() int {
	n := 256 + len(m.Body) + len(m.ContentType) + len(m.ReplyTo) + len(m.CorrelationID) + len(m.LastValue) + len(m.Group)
	n += len(m.ID) + len(m.Type) + len(m.Types) + len(m.AMQP)
	if m.BodyInAMQP {
		n -= len(m.Body)
	}
	for i := range m.Headers {
		n += 32 + len(m.Headers[i].Key) + len(m.Headers[i].Value)
	}
	return n
}

// A Delivery is a message on its way to a consumer. One of Accept, Return and Reject settles it; what comes after that changes nothing.
type Delivery struct {
	Message *Message
	// Matched are the bindings that it came by; nobody changes them. None for an anycast queue.
	Matched []*Binding
	// Attempt counts how often it was tried, this time included.
	Attempt int
	// Again: some consumer may have had it before.
	Again bool
	// leastRest is in milliseconds; see ReturnAfter.
	leastRest atomic.Uint32
	// Giver is who hears what becomes of it.
	Giver Giver

	consumer       *consumer   // who has it; nil: it waits
	blocked        *consumer   // whom it waits for; nil: for anybody
	group          *heldGroup  // set while it is in that group's list
	backoff        *time.Timer // set while it waits out a pause before redelivery
	previous, next *Delivery
	number         uint64 // its place
	since          uint64 // when its message came: later than its place says, if it took the one of another
	charge         charge
	decliners      *decliner
	stored         *storedDelivery        // nil if it is not stored
	page           *page                  // set in a placeholder for messages on disk
	reason         atomic.Pointer[string] // see Explain
	seen, declined atomic.Bool
}

// QoS is that of this delivery: the message's, or what its bindings allow.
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

// Seen notes that it left for the consumer: if it comes back, it is marked.
func (d *Delivery) Seen() { d.seen.Store(true) }

// Unseen takes Seen back: it did not reach the consumer after all.
func (d *Delivery) Unseen() { d.seen.Store(false) }

// Accept says that the consumer is through with it.
func (d *Delivery) Accept() { d.Giver.Settle(d, Accepted) }

// Return puts it back in its place. failed: it was tried, and counts as an attempt.
func (d *Delivery) Return(failed bool) {
	if failed {
		d.Seen()
	} else {
		d.seen.Store(false)
	}
	d.Giver.Settle(d, Returned)
}

// Reject says that no consumer will ever take it: it is a dead letter.
func (d *Delivery) Reject() { d.Giver.Settle(d, Rejected) }

// WasSeen says whether Seen was called.
func (d *Delivery) WasSeen() bool { return d.seen.Load() }

// Outcome is what became of a delivery.
type Outcome uint8

// The outcomes.
const (
	Accepted Outcome = iota // it is over
	Returned                // it goes back; it was tried if it was seen
	Rejected                // it is a dead letter
)

// A Giver gave deliveries. Settle may be called by anybody at any time; only the first one counts.
type Giver interface {
	Settle(d *Delivery, how Outcome)
}

// list is deliveries in the order of their numbers.
type list struct {
	first, last *Delivery
	recent      *Delivery // that came between others
	read        *Delivery // where after last ended
	count       int
}

// insert puts d in its place. Nearly always that is at one of the ends, or near where the one before it went.
func (l *list) insert(d *Delivery) {
	after := l.last
	if after != nil && d.number < after.number {
		after = l.before(d.number)
		l.recent = d
	}
	l.insertAfter(d, after)
}

// insertAfter puts d behind another, or first if that is nil.
func (l *list) insertAfter(d, after *Delivery) {
	d.previous = after
	if after == nil {
		d.next, l.first = l.first, d
	} else {
		d.next, after.next = after.next, d
	}
	if d.next == nil {
		l.last = d
	} else {
		d.next.previous = d
	}
	l.count++
}

// before is the last one that comes before a number; nil: none does. Some other comes after it.
func (l *list) before(number uint64) *Delivery {
	at, next := l.recent, l.first
	if at != nil && int64(at.number-number) > int64(number-l.first.number) {
		at = nil // the way from the front is shorter
	}
	for at != nil && at.number > number {
		at = at.previous
	}
	if at != nil {
		next = at.next
	}
	for next.number < number {
		at, next = next, next.next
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
	d.previous, d.next = nil, nil
	l.count--
}
