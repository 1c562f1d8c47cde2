package broker

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// An allowance is an amount of room in a queue: either its limits, or extra room beyond them.
type allowance struct{ messages, bytes int }

// limitName is a limit's key in the configuration.
type limitName string

const (
	withinLimits limitName = ""
	maxMessages  limitName = "maxMessages"
	maxBytes     limitName = "maxBytes"
)

// capacity enforces a queue's limits, and tells refused senders when there is free space.
type capacity struct {
	q     *queue
	own   limitCounter // counts all messages, except those that count against a binding's limits
	total int          // the size of all messages in memory, and of the pages
	full  *fullError   // set from a refusal until the refused senders are woken

	bytes       int // the size of all messages, in memory or not
	traffic     traffic
	deadLetters bool // a dead letter has been counted
}

func newCapacity(q *queue) capacity { return capacity{q: q} }

func (cp *capacity) limits() *limitCounter { return &cp.own }
func (cp *capacity) settings() *Settings   { return &cp.own.settings }
func (cp *capacity) memory() int           { return cp.total }
func (cp *capacity) addMemory(bytes int)   { cp.total += bytes }
func (cp *capacity) size() int             { return cp.bytes }
func (cp *capacity) tookDeadLetter() bool  { return cp.deadLetters }

// count adds a new or restored message of that size to the totals.
func (cp *capacity) count(m *Message, size int) {
	cp.total += size
	cp.bytes += size
	cp.deadLetters = cp.deadLetters || m.failure != nil
}

// recent returns the traffic of the current period.
func (cp *capacity) recent() *trafficCount {
	return cp.traffic.current(cp.q.resources.rates.window.Load())
}

func (cp *capacity) rates(now time.Time) (in, out float64) {
	return cp.traffic.perSecond(cp.q.resources.rates.window.Load(), now)
}

// check returns nil if all the messages fit. Otherwise it returns an error on which the sender can wait with Room, or
// ErrNoAddress if the queue is deleted.
func (cp *capacity) check(limits *limitCounter, extra allowance, messages ...*Message) error {
	if cp.q.deleted {
		return ErrNoAddress
	}
	limit := cp.exceeded(limits, extra, messages...)
	if limit == withinLimits {
		return nil
	}
	return cp.refuse(limit, limits, messages)
}

// refuse returns the error for messages that exceed a limit.
func (cp *capacity) refuse(limit limitName, limits *limitCounter, messages []*Message) error {
	if cp.full == nil {
		cp.full = newFullError(limit, cp.maxima(&limits.settings))
		cp.full.room = make(chan struct{})
	}
	for _, m := range messages {
		cp.full.messages++
		cp.full.bytes += m.size()
	}
	return cp.full
}

// exceeded returns the limit that the messages would exceed, or withinLimits. Before it reports a limit, it drops
// expired messages if a sweep is due, and allows the extra room of consumerSet.heldBy.
func (cp *capacity) exceeded(limits *limitCounter, extra allowance, messages ...*Message) limitName {
	if cp.measure(limits, extra, messages) == withinLimits {
		return withinLimits
	}
	cp.q.expiry.sweepIfDue()
	own := cp.q.consumers.heldBy(messages[0].Origin, &limits.settings)
	return cp.measure(limits, allowance{max(extra.messages, own.messages), max(extra.bytes, own.bytes)}, messages)
}

// measure returns the limit that the messages would exceed, without changing the queue. An empty queue accepts a single
// message of any size.
func (cp *capacity) measure(limits *limitCounter, extra allowance, messages []*Message) limitName {
	count := limits.messages - extra.messages
	bytes := limits.size - extra.bytes
	maxima := cp.maxima(&limits.settings)
	ring := cp.q.options.ringSize > 0 && !slices.ContainsFunc(messages, (*Message).delayed)
	if ring { // a ring drops waiting messages to make room, but cannot drop unacknowledged ones
		count -= cp.q.backlog.count()
		bytes -= cp.q.backlog.size()
		messages = messages[len(messages)-1:]
	}
	if limits.messages == 0 && len(messages) > 1 {
		// A transaction of more than maxMessages can enter an empty queue if consumers take the excess at once.
		for _, c := range cp.q.consumers.active() {
			if c.scan == nil {
				count -= c.credit
			}
		}
	}
	for _, m := range messages {
		others := count
		more := m.size()
		if old := cp.q.backlog.withLastValue(m); old != nil && !ring && !m.delayed() {
			others = count - 1
			more = max(0, more-old.Message.size())
		} else if count >= maxima.messages {
			return maxMessages
		}
		if bytes > m.size()-more && more > 0 && more > maxima.bytes-bytes {
			return maxBytes
		}
		count = others + 1
		bytes += more
	}
	return withinLimits
}

// A fullError is an ErrFull whose room channel is closed when the queue has space again.
type fullError struct {
	limit           limitName
	value           int
	room            chan struct{}
	messages, bytes int           // the total refused with this error; guarded by the queue's lock
	left            atomic.Uint64 // how many messages have left the queue since the first refusal
}

func newFullError(limit limitName, maxima allowance) *fullError {
	if limit == maxBytes {
		return &fullError{limit: limit, value: maxima.bytes}
	}
	return &fullError{limit: limit, value: maxima.messages}
}

func (f *fullError) Error() string { return fmt.Sprintf("%v (%s is %d)", ErrFull, f.limit, f.value) }
func (f *fullError) Unwrap() error { return ErrFull }

// Room returns a channel that is closed when a send that failed with err is worth retrying. It returns nil if err did
// not come from a queue's limits, or if the broker cannot tell when there will be room.
func Room(err error) <-chan struct{} {
	if full := asFull(err); full != nil {
		return full.room
	}
	return nil
}

func asFull(err error) *fullError {
	var full *fullError
	errors.As(err, &full)
	return full
}

// Patiently calls send, and retries while it fails because a queue is full. It gives up when the queue has made no
// progress for the timeout, or when connected reports that the client has gone.
//
// Patiently is for protocols that cannot refuse a single message. The caller stops reading from the client meanwhile,
// which applies backpressure.
func Patiently(timeout time.Duration, connected func() bool, send func() error) error {
	err := send()
	if Room(err) == nil {
		return err
	}
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	poll := time.NewTicker(timeout / 10)
	defer poll.Stop()
	left := uint64(0)
	for {
		select {
		case <-Room(err):
			if err = send(); Room(err) == nil {
				return err
			}
			left = 0
			deadline.Reset(timeout) // another sender took the room
		case <-deadline.C:
			return send() // a send to a full queue also drops expired messages
		case <-poll.C:
			if !connected() {
				return err
			}
			once := send()
			if Room(once) == nil { // there may be room for one message, but not for all senders
				return once
			}
			if now := asFull(err).left.Load(); now > left {
				left = now
				deadline.Reset(timeout) // the queue is draining
			}
		}
	}
}

func (cp *capacity) overfull() bool {
	maxima := cp.maxima(&cp.own.settings)
	return cp.own.messages > maxima.messages || cp.own.size > maxima.bytes
}

// freed is called when a message of that size has left the queue. It wakes the refused senders once there is space for
// all of them, or an eighth of the queue is free. Waking them for each message could cause a thousand refusals for one
// accepted send.
func (cp *capacity) freed(size int) {
	cp.bytes -= size
	cp.recent().out++
	if cp.full == nil {
		return
	}
	cp.full.left.Add(1)
	maxima := cp.maxima(cp.settings())
	if maxima.messages-cp.own.messages >= min(cp.full.messages, maxima.messages/8) &&
		maxima.bytes-cp.own.size >= min(cp.full.bytes, maxima.bytes/8) {
		cp.wake()
	}
}

// wake signals the refused senders to retry.
func (cp *capacity) wake() {
	if cp.full != nil {
		close(cp.full.room)
		cp.full = nil
	}
}

// discardPagedOut drops a paged-out message whose descriptor was already removed from its page.
func (cp *capacity) discardPagedOut(desc *descriptor, why drops.Reason) {
	desc.erase(cp.q.resources.journal, true)
	desc.limits.messages--
	desc.limits.size -= desc.size
	desc.usage.Release(desc.quotaSize)
	cp.q.gaps.left(desc.number)
	cp.freed(desc.size)
	cp.q.countDrop(why, &placeholderMessages[0]) // the message is not needed, because a stored queue has a label
}

// policy returns the subscription's effective FullPolicy. If topic is nil, the queue's own settings apply and the
// queue's lock must be held.
func (cp *capacity) policy(topic *Settings) FullPolicy {
	if topic == nil {
		topic = cp.settings()
	}
	lasting := cp.q.id != (ID{}) && !cp.q.transient || cp.q.destination.Queue != ""
	if topic.WhenFull == RefuseUnlessLimited && !lasting || cp.q.absence.active.Load() {
		return DropWhenFull
	}
	return topic.WhenFull
}

// configure replaces the queue's settings. It drops no messages. It takes the queue's lock.
func (cp *capacity) configure(s Settings) {
	cp.q.mu.Lock()
	defer cp.q.mu.Unlock()
	s = s.withDefaults()
	if s.DeadLetter != (address.Destination{}) && keyOf(s.DeadLetter) == keyOf(cp.q.destination) {
		s.Attempts = 0 // this is the dead-letter queue; returning its messages repeatedly must not drop them
	}
	cp.own.settings = s
	cp.wake()
}

// maxima returns the limits that settings put on this queue.
func (cp *capacity) maxima(s *Settings) allowance {
	maxima := allowance{s.Messages, s.Bytes}
	if cp.q.entry != nil && s.defaultMessages {
		maxima.messages = math.MaxInt / 2
	}
	if cp.q.entry != nil && s.defaultBytes {
		maxima.bytes = math.MaxInt / 2
	}
	return maxima
}

// release is free for a message that no consumer has accepted.
func (cp *capacity) release(d *Delivery) {
	cp.q.cursor.settle(d, false)
	cp.free(d)
}

// free frees the room, memory and journal entries of a message that has left the queue permanently.
func (cp *capacity) free(d *Delivery) {
	if d.stored != nil {
		d.stored.erase(cp.q.resources.journal, d.charge.share == nil)
	}
	cp.q.absence.remove(&d.charge, d.Message)
	c := d.charge
	d.charge = charge{}
	c.limits.messages--
	c.limits.size -= c.size
	cp.total -= c.size
	c.refund(cp.q.resources)
	c.share.release(cp.q.resources)
	if c.usage != nil {
		c.usage.Release(d.Message.quotaSize())
	}
	cp.q.gaps.left(d.number)
	cp.freed(c.size)
}

// discard drops a message that is in none of the queue's lists.
func (cp *capacity) discard(d *Delivery, why drops.Reason) {
	cp.release(d)
	cp.q.countDrop(why, d.Message)
}
