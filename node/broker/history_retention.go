package broker

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/budget"
)

// A history drops what nobody needs after each sweepPeriod, and when it has grown by trimBytes. Each gap makes
// that more work, and so puts it off by trimBytesPerGap.
const (
	sweepPeriod     = 5 * time.Second
	trimBytes       = 256 << 10
	trimBytesPerGap = 256
)

// retention is the part of a history that decides which messages it keeps. The history's lock guards it.
type retention struct {
	pins      map[uint64]pin // by subscriber
	abandoned bool           // it has only pins, so its fixed cost is in the cache too
	timer     *time.Timer    // runs sweep; nil while there is nothing to drop or to wait for
	sweptHead uint64         // the head at the previous sweep
	needed    needs          // as of the latest trim
	untrimmed int            // the bytes added since
	olderSize int            // the cost of history.older

	report   func(Progress) // see Hold.Mirror
	reported Progress
}

// An Absence says how long a history waits for a subscriber that may return. The zero value is not at all.
type Absence struct {
	Since time.Time
	For   time.Duration
	Late  func(since time.Time) time.Duration // the time in which the node could not hear its clients
}

// A pin keeps the messages that a subscriber who is away needs.
type pin struct {
	Absence
	done positions.Set
}

func (p pin) cost() int { return pinCost + 16*p.done.Gaps() }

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

// Pin keeps the messages that a subscriber needs for the length of its absence, or for that of an earlier one if that
// is longer. The zero Absence removes the subscriber's pin.
func (hold *Hold) Pin(subscriber uint64, progress Progress, absence Absence) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	earlier, known := h.pins[subscriber]
	h.unpin(subscriber)
	if absence.For == 0 {
		return
	}
	p := pin{absence, progress.set()}
	if known { // two nodes have served it, and may report in any order
		both := needs{after: h.head}
		both.addPin(&p)
		both.addPin(&earlier)
		p.done = both.unneeded()
		p.For += max(earlier.left()-p.left(), 0)
	}
	if h.pins == nil {
		h.pins = map[uint64]pin{}
	}
	h.pins[subscriber] = p
	h.pinned.Store(true)
	h.grow(p.cost())
	h.activate()
}

// unpin needs mu.
func (h *history) unpin(subscriber uint64) {
	p, known := h.pins[subscriber]
	if !known {
		return
	}
	delete(h.pins, subscriber)
	h.grow(-p.cost())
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
func (h *history) grown(bytes int) {
	h.activate()
	h.untrimmed += bytes
	if h.untrimmed >= trimBytes+trimBytesPerGap*(len(h.older)+h.needed.gaps.Gaps()) {
		h.dropUnneeded()
	}
	for range min(2, len(h.entries)) {
		if !h.tables.absentees.overflows(h.size.Load()) {
			break
		}
		h.evictOldest()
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
	h.dropUnneeded()
	for hold := range h.holds {
		if hold.lagging != nil && hold.Position() < h.sweptHead {
			hold.lagging()
		}
	}
	h.sweptHead = h.head
	if h.timer != nil && (h.needed.after < h.head || h.needed.gaps.Last() > 0 || len(h.pins) > 0) {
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

// dropUnneeded drops the messages that no hold and no pin keeps. mu is held.
func (h *history) dropUnneeded() {
	n := needs{after: h.head}
	for hold := range h.holds {
		if !hold.mirrors {
			n.addHold(hold)
		}
	}
	for _, p := range h.pins {
		n.addPin(&p)
	}
	h.dropAllBut(n)
	if h.report == nil {
		return
	}
	if p := progressOf(new(n.unneeded())); p.After != h.reported.After || !slices.Equal(p.Handled, h.reported.Handled) {
		h.reported = p
		h.report(p)
	}
}

// dropAllBut needs mu.
func (h *history) dropAllBut(n needs) {
	h.needed = n
	h.untrimmed = 0
	h.older = slices.DeleteFunc(h.older, func(e historyEntry) bool {
		if !n.has(e.position) {
			h.releaseOlder(&e)
		}
		return !n.has(e.position)
	})
	if len(h.older) < cap(h.older)/4 || len(h.older) == 0 {
		h.older = append([]historyEntry(nil), h.older...)
	}
	for len(h.entries) > 0 && h.before() < n.after {
		h.shift(n.has(h.entries[0].position))
	}
}

// evictOldest gives up a message, so that only the subscribers that are furthest behind miss any. One that is delayed
// or overtaken is needed by the others too, and stays while older is at most half of the history. mu is held.
func (h *history) evictOldest() {
	for len(h.entries) > 0 && int64(h.olderSize) <= h.size.Load()/2 {
		first := &h.entries[0]
		stays := first.message.delayed() || h.needed.gaps.Has(first.position)
		h.shift(stays)
		if !stays {
			return
		}
	}
	h.releaseOlder(&h.older[0])
	h.older[0] = historyEntry{}
	h.older = h.older[1:]
}

// shift drops the first of entries, or moves it to older. mu is held.
func (h *history) shift(keep bool) {
	first := &h.entries[0]
	if keep {
		h.older = append(h.older, *first)
		h.olderSize += first.cost()
	} else {
		h.grow(-first.cost())
	}
	*first = historyEntry{}
	h.entries = h.entries[1:]
	if len(h.entries) == 0 {
		h.entries = nil
	}
}

func (h *history) releaseOlder(e *historyEntry) {
	h.olderSize -= e.cost()
	h.grow(-e.cost())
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
	h.dropAllBut(needs{after: h.head})
	h.setAbandoned(true) // it may never have had a hold
	h.grow(-h.fixedCost())
	h.set.history = nil
	ts.index.closeIfUnused(h.set, h.filter.Filter)
}

// cachedSize implements cached.
func (h *history) cachedSize() int64 { return h.size.Load() }

// evict implements cached.
func (h *history) evict(bytes int64) {
	h.mu.Lock()
	target := h.size.Load() - bytes
	h.dropUnneeded()
	for len(h.entries)+len(h.older) > 0 && h.size.Load() > target {
		h.evictOldest()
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
