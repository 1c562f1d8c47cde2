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

// An allowance is room beyond a queue's limits.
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
	quota quota      // of all messages, except those that count against a binding's
	total int        // the size of all messages in memory, and of the pages
	full  *fullError // set from a refusal until there is space for all who were refused
}

func newCapacity(q *queue) capacity { return capacity{q: q} }

func (cp *capacity) limits() *quota      { return &cp.quota }
func (cp *capacity) settings() *Settings { return &cp.quota.settings }
func (cp *capacity) memory() int         { return cp.total }
func (cp *capacity) addMemory(bytes int) { cp.total += bytes }

// check returns nil if all the messages fit. Otherwise the sender can wait for Room.
func (cp *capacity) check(limits *quota, extra allowance, messages ...*Message) error {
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
func (cp *capacity) refuse(limit limitName, limits *quota, messages []*Message) error {
	if cp.full == nil {
		cp.full = newFullError(limit, limits.settings)
		cp.full.room = make(chan struct{})
	}
	for _, m := range messages {
		cp.full.messages, cp.full.bytes = cp.full.messages+1, cp.full.bytes+m.size()
	}
	return cp.full
}

// exceeded returns the limit that the messages would exceed, after making what room it can.
func (cp *capacity) exceeded(limits *quota, extra allowance, messages ...*Message) limitName {
	if cp.measure(limits, extra, messages) == withinLimits {
		return withinLimits
	}
	cp.q.expiry.sweepIfDue()
	own := cp.q.consumers.heldBy(messages[0].Origin, &limits.settings)
	return cp.measure(limits, allowance{max(extra.messages, own.messages), max(extra.bytes, own.bytes)}, messages)
}

// measure returns the limit that the messages would exceed as things stand. An empty queue takes any one message.
func (cp *capacity) measure(limits *quota, extra allowance, messages []*Message) limitName {
	count, bytes := limits.messages-extra.messages, limits.size-extra.bytes
	most := cp.maxima(&limits.settings)
	ring := cp.q.options.ring > 0 && !slices.ContainsFunc(messages, (*Message).delayed)
	if ring { // waiting messages make room, unacknowledged ones cannot
		count, bytes, messages = count-cp.q.backlog.count(), bytes-cp.q.backlog.size(), messages[len(messages)-1:]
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
		others, more := count, m.size()
		if old := cp.q.backlog.withLastValue(m); old != nil && !ring && !m.delayed() {
			others, more = count-1, max(0, more-old.Message.size())
		} else if count >= most.messages {
			return maxMessages
		}
		if bytes > m.size()-more && more > 0 && bytes+more > most.bytes {
			return maxBytes
		}
		count, bytes = others+1, bytes+more
	}
	return withinLimits
}

// fullError is an ErrFull that ends.
type fullError struct {
	limit           limitName
	value           int
	room            chan struct{}
	messages, bytes int           // that were refused with it; the queue's lock guards them
	left            atomic.Uint64 // how many messages left the queue since
}

func newFullError(limit limitName, s Settings) *fullError {
	if limit == maxBytes {
		return &fullError{limit: limit, value: s.Bytes}
	}
	return &fullError{limit: limit, value: s.Messages}
}

func (f *fullError) Error() string { return fmt.Sprintf("%v (%s is %d)", ErrFull, f.limit, f.value) }
func (f *fullError) Unwrap() error { return ErrFull }

// Room is closed when it is worth another try to send what a queue refused with that error. Nil: it was refused for something else, or nobody knows.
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

// Patiently sends until there is room, or there was none for as long as patience. It is for clients that can not be told that one message was refused: who
// reads from one does so no further meanwhile. It ends early once here says that nobody waits any more.
func Patiently(patience time.Duration, here func() bool, send func() error) error {
	err := send()
	if Room(err) == nil {
		return err
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	look := time.NewTicker(patience / 10)
	defer look.Stop()
	left := uint64(0)
	for {
		select {
		case <-Room(err):
			if err = send(); Room(err) == nil {
				return err
			}
			left = 0
			late.Reset(patience) // another one was faster
		case <-late.C:
			return send() // what is expired leaves when somebody asks
		case <-look.C:
			if !here() {
				return err
			}
			if once := send(); Room(once) == nil { // there may be room for one, and not for all
				return once
			}
			if now := asFull(err).left.Load(); now > left {
				left = now
				late.Reset(patience) // it moves
			}
		}
	}
}

func (cp *capacity) overfull() bool {
	most := cp.maxima(&cp.quota.settings)
	return cp.quota.messages > most.messages || cp.quota.size > most.bytes
}

// freed wakes refused senders once there is space for all of them, or an eighth of the queue is free. Waking them for
// each message would refuse a thousand to accept one.
func (cp *capacity) freed() {
	if cp.full == nil {
		return
	}
	cp.full.left.Add(1)
	most := cp.maxima(cp.settings())
	if most.messages-cp.quota.messages >= min(cp.full.messages, most.messages/8) &&
		most.bytes-cp.quota.size >= min(cp.full.bytes, most.bytes/8) {
		cp.wake()
	}
}

// wake has those who were refused try again.
func (cp *capacity) wake() {
	if cp.full != nil {
		close(cp.full.room)
		cp.full = nil
	}
}

// discardStub drops a stub that is in no page.
func (cp *capacity) discardStub(s *stub, why drops.Reason) {
	s.erase(cp.q.broker.journal, true)
	s.quota.messages--
	s.quota.size -= s.size
	s.usage.Release(s.quotaSize)
	cp.q.gaps.left(s.number)
	cp.freed()
	cp.q.countDrop(why, &standIns[0]) // a stored queue has a label
}

// policy returns what a subscription does when it is full. Without the topic's settings it needs the queue's lock.
func (cp *capacity) policy(topic *Settings) FullPolicy {
	if topic == nil {
		topic = cp.settings()
	}
	lasting := cp.q.id != (ID{}) && !cp.q.transient || cp.q.of.Queue != ""
	if topic.WhenFull == RefuseUnlessLimited && !lasting {
		return DropWhenFull
	}
	return topic.WhenFull
}

// configure puts other settings in force, for what comes from now on.
func (cp *capacity) configure(s Settings) {
	cp.q.mu.Lock()
	defer cp.q.mu.Unlock()
	s = s.withDefaults()
	if s.DeadLetter != (address.Destination{}) && keyOf(s.DeadLetter) == keyOf(cp.q.of) {
		s.Attempts = 0 // it is there already: who looks at dead letters ten times does not lose them
	}
	cp.quota.settings = s
	cp.wake()
}

// maxima returns the limits that settings put on this queue.
func (cp *capacity) maxima(s *Settings) allowance {
	most := allowance{s.Messages, s.Bytes}
	if cp.q.entry != nil && s.defaultMessages {
		most.messages = math.MaxInt / 2
	}
	if cp.q.entry != nil && s.defaultBytes {
		most.bytes = math.MaxInt / 2
	}
	return most
}

// release frees the room of a message that has left the queue for good.
func (cp *capacity) release(d *Delivery) {
	if d.stored != nil {
		d.stored.erase(cp.q.broker.journal, d.charge.share == nil)
	}
	c := d.charge
	d.charge = charge{}
	c.quota.messages--
	c.quota.size -= c.size
	cp.total -= c.size
	c.refund(cp.q.broker)
	c.share.release(cp.q.broker)
	if c.usage != nil {
		c.usage.Release(d.Message.quotaSize())
	}
	cp.q.gaps.left(d.number)
	cp.freed()
}

// discard drops a message that is in none of the queue's lists.
func (cp *capacity) discard(d *Delivery, why drops.Reason) {
	cp.release(d)
	cp.q.countDrop(why, d.Message)
}
