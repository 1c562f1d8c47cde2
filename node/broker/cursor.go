package broker

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/budget"
)

// catchUpStep is how many entries a cursor reads while it keeps publishers waiting.
const catchUpStep = 256

const noPosition = math.MaxUint64

// A Cursor gives the deliveries of a private subscription their positions in a history. A subscription that is behind
// reads the history only as fast as its consumer takes messages. Its hold stays at the position from which the client
// would continue.
type Cursor struct {
	hold    *Hold
	history *history // the hold's; each delivery would otherwise read one more cache line
	queue   *queue
	binding *activeBinding
	behind  atomic.Bool // publishers pass the subscription over; changed under the history's lock

	// Guarded by the history's lock.
	read   uint64   // while it is behind: the last position that it has read
	narrow []*Scope // the narrowed permissions that its subscriber has had while it was behind

	// Guarded by the queue's lock.
	admitted uint64        // the highest position that the queue has taken or skipped
	settled  positions.Set // those that it has skipped, or that have left it
	hidden   uint64        // the highest of those that the client has not accepted
	told     uint64        // the client knows that all up to this position are settled
	// The client knows of all settled positions below untold and unsent. The first is the lowest hidden one that
	// SettledAhead has returned, and the second the lowest since. untold stays 1 for a client that takes no ranges.
	untold, unsent uint64
	retained       int // the retained messages in the queue

	leaving atomic.Bool // the queue's messages are not lost with it
}

// Collect is Queue.Collect for a new private subscription, which begins at the hold's position once Start is called.
// ranges says that its client reports what it has handled beyond its place. lagging is called now and then while the
// hold does not advance. It must not block or call the broker.
func (hold *Hold) Collect(subscription Queue, b Binding, ranges bool, lagging func()) (*Cursor, error) {
	h := hold.history
	q := subscription.(*queue)
	start := hold.Position()
	c := &Cursor{hold: hold, history: h, queue: q, read: start, admitted: start, told: start}
	c.behind.Store(true)
	c.untold, c.unsent = 1, noPosition
	if ranges {
		c.untold = noPosition
	}
	h.mu.Lock()
	c.settled = hold.done.Clone()
	h.mu.Unlock()
	c.settled.Add(0, start)
	q.mu.Lock()
	q.cursor = c
	q.mu.Unlock()
	if err := q.Collect(b); err != nil {
		return nil, err
	}
	q.tables.mu.RLock()
	c.binding = q.bindings.find(b.Filter)
	q.tables.mu.RUnlock()
	if c.binding == nil { // the mirror has ended meanwhile
		return nil, ErrNoAddress
	}
	h.mu.Lock()
	hold.lagging = lagging
	hold.cursor = c
	h.mu.Unlock()
	return c, nil
}

// Start begins the deliveries, with the queue owner's retained messages if the history is a mirror. The subscription
// must have its consumer. A revision other than 0 replaces that of its Losses.
func (c *Cursor) Start(retained []*Message, revision uint64) {
	q := c.queue
	if revision != 0 {
		q.losses.revision.Store(revision)
	}
	for _, m := range retained {
		q.tables.mu.RLock()
		match := &topicMatch{settings: q.tables.addresses.settingsOfTopic(*topicOf(m)), retained: len(retained)}
		q.tables.mu.RUnlock()
		m.Stored = true
		if err := c.offer(m, match, nil); err != nil {
			q.countDrop(dropReason(err), m)
		}
		match.flush()
	}
	c.FollowScope()
	c.CatchUp()
}

// AddRetained is Queue.Add, but skips what was retained after the subscription's start. The history has that.
func (c *Cursor) AddRetained(m *Message, b Binding) { c.queue.addAsOf(c.hold.retainedVersion, m, b) }

// FollowScope must be called whenever the subscriber's permissions may have changed. The history does not say what was
// permitted when a message was published, so a subscription that is behind keeps the narrowest permissions.
func (c *Cursor) FollowScope() {
	h := c.history
	h.mu.Lock()
	defer h.mu.Unlock()
	scope := c.binding.scope()
	known := len(c.narrow) > 0 && c.narrow[len(c.narrow)-1] == scope
	if c.behind.Load() && scope.Narrowed && !known {
		c.narrow = append(c.narrow, scope)
	}
}

// isBehind reports whether the subscription gets its messages from the history. c may be nil.
func (c *Cursor) isBehind() bool { return c != nil && c.behind.Load() }

// CatchUp reads the history until a message has to wait for the consumer. Call it after each Grant.
func (c *Cursor) CatchUp() {
	for more := c.isBehind(); more; {
		more = c.readSome()
	}
}

// readSome reports whether it has stopped only to let publishers go on.
func (c *Cursor) readSome() (more bool) {
	h := c.history
	q := c.queue
	match := &topicMatch{}
	defer match.flush()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !c.behind.Load() {
		return false
	}
	for range catchUpStep {
		c.read = min(c.hold.done.NextMissing(c.read+1)-1, h.head)
		if c.read == h.head {
			c.caughtUp()
			return false
		}
		waiting, unsettled := q.load()
		if waiting {
			return false
		}
		entry := h.entryFrom(c.read + 1)
		if entry == nil || entry.position > c.read+1 {
			c.read = h.head
			if entry != nil {
				c.read = entry.position - 1
			}
			q.losses.Revise()
			continue
		}
		err := c.replay(entry, match)
		if err != nil && (unsettled || errors.Is(err, budget.ErrExceeded) || errors.Is(err, ErrNoAddress)) {
			return false // the history keeps the message until there is room
		}
		if err != nil {
			q.countDrop(dropReason(err), entry.message)
		}
		c.read++
	}
	return true
}

// caughtUp lets publishers reach the subscription again. The history's lock is held.
func (c *Cursor) caughtUp() {
	c.behind.Store(false)
	regained := len(c.narrow) > 1 || len(c.narrow) == 1 && !c.binding.scope().Narrowed
	if regained { // it was not offered all that it may read now
		c.queue.losses.Revise()
	}
	c.narrow = nil
}

// load reports whether a message waits for credit, and whether there is any message. It takes the queue's lock.
func (q *queue) load() (waiting, unsettled bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.backlog.ready().count > 0, q.unassigned()+q.held() > 0
}

// replay offers the next entry. The history's lock is held.
func (c *Cursor) replay(entry *historyEntry, match *topicMatch) error {
	h := c.history
	for _, scope := range c.narrow {
		if !scope.includes(topicOf(entry.message), h.tables.syntax) {
			return nil
		}
	}
	if !entry.share.holdIfAlive() {
		entry.share = newSharedBody()
	}
	defer entry.share.release(h.tables.resources)
	h.offering = c.read + 1
	match.settings = entry.settings
	return c.offer(entry.message, match, entry.share)
}

func (c *Cursor) offer(m *Message, match *topicMatch, body *sharedBody) error {
	binding := c.binding
	if !binding.permits(topicOf(m), binding.queue.resources.syntax) || !binding.Selector.Matches(m) {
		return nil
	}
	t := target{activeBinding: binding, matched: binding.alone[:]}
	return t.offer(m, match, body, newMessage)
}

// HistoryPosition returns a delivery's position, or 0 for a retained message and outside a Cursor's subscription.
func (d *Delivery) HistoryPosition() uint64 { return d.position }

// admit numbers a new delivery. c may be nil. The queue's lock is held, and that of the history unless the message is
// retained.
func (c *Cursor) admit(d *Delivery) {
	if c == nil {
		return
	}
	if d.Message.Stored {
		c.retained++
		return
	}
	d.position = c.history.offering
	c.skipThrough(d.position - 1)
	c.admitted = d.position
}

// skipThrough settles the positions that the queue has not taken. The queue's lock is held.
func (c *Cursor) skipThrough(position uint64) {
	if position <= c.admitted {
		return
	}
	if first := c.settled.NextMissing(c.admitted + 1); first <= position {
		c.settled.Add(first, position)
		c.hidden = max(c.hidden, position)
		c.unsent = min(c.unsent, first)
	}
	c.admitted = position
}

// settle records that a delivery has left the queue. c may be nil. The queue's lock is held.
func (c *Cursor) settle(d *Delivery, accepted bool) {
	if c == nil {
		return
	}
	if d.position == 0 {
		c.retained--
		return
	}
	if !accepted && c.leaving.Load() {
		return
	}
	c.settled.Add(d.position, d.position)
	if !accepted {
		c.unsent = min(c.unsent, d.position)
		c.hidden = max(c.hidden, d.position)
	}
	c.advance()
}

// advance moves the hold as far as the client can tell that it needs no message. The queue's lock is held.
func (c *Cursor) advance() {
	if c.hidden <= c.told && !c.leaving.Load() {
		c.hold.position.Store(c.settled.Through())
	}
}

// Settled returns the position up to which the subscription needs no message, and whether it still has a retained one.
func (c *Cursor) Settled() (through uint64, retained bool) {
	h := c.history
	q := c.queue
	h.mu.Lock()
	defer h.mu.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.behind.Load() {
		c.skipThrough(c.read)
	} else {
		c.skipThrough(h.head)
	}
	return c.settled.Through(), c.retained > 0
}

// SettledAhead returns the settled ranges beyond a gap that the client may not know. No earlier result may be on its
// way to the client.
func (c *Cursor) SettledAhead() positions.Ranges {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	c.untold = min(c.untold, c.unsent)
	c.unsent = noPosition
	return c.settled.RangesFrom(c.untold)
}

// Told records that the client has got a result of Settled, and perhaps one of SettledAhead.
func (c *Cursor) Told(through uint64, ahead positions.Ranges) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	c.told = max(c.told, through)
	if len(ahead) > 0 {
		c.untold = noPosition
	}
	c.hold.position.Store(max(c.hold.Position(), through))
	c.advance()
}

// Leave says that the subscription is about to end, and that its client may continue from the hold's position. c
// may be nil.
func (c *Cursor) Leave() {
	if c != nil {
		c.leaving.Store(true)
	}
}

// isLeaving reports whether Leave was called. c may be nil.
func (c *Cursor) isLeaving() bool { return c != nil && c.leaving.Load() }
