package broker

import (
	"math"
	"slices"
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
	q   *queue
	own limitCounter // counts all messages, except those that count against a binding's limits
	// replay counts the retained messages for new subscribers, to which the limits do not apply. nil until the first.
	replay *limitCounter
	total  int      // the size of all messages in memory, and of the pages
	full   *vacancy // set from a refusal until the refused senders are woken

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

// replayCounter returns the counter for one more retained message. Replays share their bodies with the topics, and
// wait for the subscriber's credit. It returns nil once they are as many as the broker has, after repeated subscribes.
func (cp *capacity) replayCounter(retained int) *limitCounter {
	if cp.replay == nil {
		cp.replay = &limitCounter{settings: Settings{Messages: math.MaxInt / 2, Bytes: math.MaxInt / 2}}
	}
	if cp.replay.messages >= retained {
		return nil
	}
	return cp.replay
}

// limitedMemory is memory without the replayed messages.
func (cp *capacity) limitedMemory() int {
	if cp.replay == nil {
		return cp.total
	}
	return max(0, cp.total-cp.replay.size)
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
	v := cp.vacancy()
	for _, m := range messages {
		v.messages++
		v.bytes += m.size()
	}
	v.limits = limits
	return &fullError{newLimitError(limit, cp.maxima(&limits.settings)), v}
}

// whileDraining lets a sender wait for the memory, disk space or quota that err says is lacking, if the queue's
// consumers are freeing some. Otherwise it returns err.
func (cp *capacity) whileDraining(err error) error {
	if err == nil || cp.bytes == 0 || len(cp.q.consumers.active()) == 0 {
		return err
	}
	v := cp.vacancy()
	v.atMost = min(v.atMost, cp.bytes-cp.bytes/8)
	return &fullError{err, v}
}

// vacancy returns what the queue's refused senders wait for.
func (cp *capacity) vacancy() *vacancy {
	if cp.full == nil {
		cp.full = &vacancy{room: make(chan struct{}), limits: &cp.own, atMost: math.MaxInt}
	}
	if len(cp.q.consumers.active()) > 0 {
		cp.full.unreadSince.Store(nil)
	} else {
		cp.full.unreadSince.CompareAndSwap(nil, new(time.Now()))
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
	v := cp.full
	v.left.Add(1)
	maxima := cp.maxima(&v.limits.settings)
	if maxima.messages-v.limits.messages >= min(v.messages, maxima.messages/8) &&
		maxima.bytes-v.limits.size >= min(v.bytes, maxima.bytes/8) && cp.bytes <= v.atMost {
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
	if topic.WhenFull == RefuseIfLasting && !lasting || cp.q.absence.active.Load() {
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
