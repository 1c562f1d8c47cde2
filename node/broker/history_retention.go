package broker

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
)

// A history drops what nobody needs after each sweepPeriod, and after each trimEvery messages.
const (
	sweepPeriod = 5 * time.Second
	trimEvery   = 1024
)

// retention is the part of a history that decides which messages it keeps. The history's lock guards it.
type retention struct {
	pins      map[uint64]pin // by subscriber
	abandoned bool           // it has only pins, so its fixed cost is in the cache too
	timer     *time.Timer    // runs sweep; nil while there is nothing to drop or to wait for
	sweptHead uint64         // the head at the previous sweep

	report   func(after uint64) // see Hold.Mirror
	reported uint64
}

// An Absence says how long a history waits for a subscriber that may return. The zero value is not at all.
type Absence struct {
	Since time.Time
	For   time.Duration
	Late  func(since time.Time) time.Duration // the time in which the node could not hear its clients
}

// A pin keeps the messages after its position for a subscriber that is away.
type pin struct {
	Absence
	position uint64
}

func (p pin) left() time.Duration { return p.For - time.Since(p.Since) }

func (p pin) expired() bool { return p.left() <= 0 && (p.Late == nil || -p.left() >= p.Late(p.Since)) }

// Release ends the hold.
func (hold *Hold) Release() {
	h := hold.history
	h.mu.Lock()
	delete(h.holds, hold)
	h.copies = slices.DeleteFunc(h.copies, func(other *Hold) bool { return other == hold })
	last := len(h.holds) == 0
	h.setAbandoned(last)
	h.mu.Unlock()
	if last {
		h.dropIfUnused()
	}
}

// Pin keeps the messages after a position for the length of a subscriber's absence, or for that of an earlier one if it
// is longer. The zero Absence removes the subscriber's pin.
func (hold *Hold) Pin(subscriber, position uint64, absence Absence) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	earlier, known := h.pins[subscriber]
	h.unpin(subscriber)
	if absence.For == 0 {
		return
	}
	p := pin{absence, position}
	if known { // two nodes have served it, and may report in any order
		p.position = min(p.position, earlier.position)
		p.For += max(earlier.left()-p.left(), 0)
	}
	if h.pins == nil {
		h.pins = map[uint64]pin{}
	}
	h.pins[subscriber] = p
	h.pinned.Store(true)
	h.grow(pinCost)
	h.activate()
}

// unpin needs mu.
func (h *history) unpin(subscriber uint64) {
	if _, known := h.pins[subscriber]; !known {
		return
	}
	delete(h.pins, subscriber)
	h.grow(-pinCost)
	if len(h.pins) == 0 {
		h.pins = nil
		h.pinned.Store(false)
	}
}

// setAbandoned moves the fixed cost into the cache, or out of it. mu is held.
func (h *history) setAbandoned(abandoned bool) {
	if abandoned == h.abandoned {
		return
	}
	h.abandoned = abandoned
	moved := h.fixedCost()
	if !abandoned {
		moved = -moved
	}
	h.tables.budget.Release(budget.Subscriptions, moved)
	h.grow(moved)
}

func (h *history) grow(bytes int) {
	h.size.Add(int64(bytes))
	h.tables.absentees.size.Add(int64(bytes))
	h.tables.budget.Charge(budget.AbsentSubscribers, bytes)
}

// grown follows a new message. mu is held.
func (h *history) grown() {
	h.activate()
	if h.head%trimEvery == 0 {
		h.dropUnneeded()
	}
	overflows := h.tables.absentees.overflows(h.size.Load())
	if overflows {
		h.dropOldest(min(2, len(h.entries)))
	}
}

// activate schedules a sweep, and lets the cache take memory back. All histories are swept at the same moments, so an
// otherwise idle node wakes once for all. mu is held.
func (h *history) activate() {
	if h.timer == nil && !h.dropped {
		h.timer = time.AfterFunc(untilNextSweep(), h.sweep)
		h.tables.absentees.add(h, h.user)
	}
}

func untilNextSweep() time.Duration {
	return sweepPeriod - time.Duration(time.Now().UnixNano())%sweepPeriod
}

func (h *history) sweep() {
	h.mu.Lock()
	next := untilNextSweep()
	for subscriber, p := range h.pins {
		if p.expired() {
			h.unpin(subscriber)
		} else {
			next = min(next, max(p.left(), time.Second))
		}
	}
	needed := h.dropUnneeded()
	for hold := range h.holds {
		if hold.lagging != nil && hold.Position() < h.sweptHead {
			hold.lagging()
		}
	}
	h.sweptHead = h.head
	if h.timer != nil && (needed < h.head || len(h.pins) > 0) {
		h.timer.Reset(next)
	} else {
		h.deactivate()
	}
	unused := len(h.holds)+len(h.pins) == 0
	h.mu.Unlock()
	if unused {
		h.dropIfUnused()
	}
}

// deactivate undoes activate. mu is held.
func (h *history) deactivate() {
	if h.timer != nil {
		h.timer.Stop()
		h.timer = nil
		h.tables.absentees.remove(h)
	}
}

// dropUnneeded drops the messages that no hold and no pin keeps, and returns the last such position. mu is held.
func (h *history) dropUnneeded() (after uint64) {
	after = h.head
	for hold := range h.holds {
		if !hold.mirrors {
			after = min(after, hold.Position())
		}
	}
	for _, p := range h.pins {
		after = min(after, p.position)
	}
	if after > h.before() {
		h.dropOldest(int(after - h.before()))
	}
	if h.report != nil && after != h.reported {
		h.reported = after
		h.report(after)
	}
	return after
}

// dropOldest drops that many entries. mu is held.
func (h *history) dropOldest(count int) {
	size := 0
	for i := range count {
		size += h.entries[i].cost()
	}
	h.grow(-size)
	clear(h.entries[:count])
	h.entries = h.entries[count:]
	if len(h.entries) == 0 {
		h.entries = nil
	}
}

// dropIfUnused removes a history without holds and pins from the index. It takes both locks.
func (h *history) dropIfUnused() {
	ts := h.tables
	ts.mu.Lock()
	defer ts.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.dropped || len(h.holds)+len(h.pins) > 0 {
		return
	}
	h.dropped = true
	h.deactivate()
	h.dropOldest(len(h.entries))
	h.setAbandoned(true) // it may never have had a hold
	h.grow(-h.fixedCost())
	h.set.history = nil
	ts.index.closeIfUnused(h.set, h.filter.Filter)
}

// cachedSize implements cached.
func (h *history) cachedSize() int64 { return h.size.Load() }

// evict implements cached. The oldest messages go first, so only the subscribers that are furthest behind miss any.
func (h *history) evict(bytes int64) {
	h.mu.Lock()
	target := h.size.Load() - bytes
	h.dropUnneeded()
	for len(h.entries) > 0 && h.size.Load() > target {
		h.dropOldest(1)
	}
	givenUp := h.size.Load() > target
	if givenUp {
		for subscriber := range h.pins {
			h.unpin(subscriber)
		}
	}
	h.mu.Unlock()
	if givenUp {
		h.dropIfUnused()
	}
}
