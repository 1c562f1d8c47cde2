package broker

import (
	"cmp"
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// The fixed costs of a history and its parts in the memory budget.
const (
	historyOverhead = 768
	entryOverhead   = 96
	pinCost         = 128
)

// A history numbers the messages that match one filter, and keeps those that a subscriber may ask for again
// (docs/internals/positions.md). It exists while it has a Hold or a pin. It is a cache, and never refuses a message.
type history struct {
	tables  *tables
	set     *bindingSet
	filter  Binding // only Filter and Pattern are set
	serial  uint64  // the order in which a publish locks histories
	user    string  // whose subscriptions it ranks with when memory is short
	id      uint64
	secret  [16]byte
	size    atomic.Int64 // what it takes of the cache
	remote  atomic.Int64 // subscribers at other nodes
	pinned  atomic.Bool  // it has pins
	dropped bool         // it has left the index; guarded by both locks

	mu       sync.Mutex
	head     uint64         // the position of the latest message
	entries  []historyEntry // those up to head, without a gap
	older    []historyEntry // single ones before those, in order
	offering uint64         // the position of the message that subscriptions are being offered
	holds    map[*Hold]struct{}
	copies   []*Hold // the holds that pass each message on
	retention
}

type historyEntry struct {
	position uint64
	message  *Message
	settings *Settings // of its topic
	added    time.Time
	share    *sharedBody // of the subscriptions that are catching up; may have ended
}

func (e *historyEntry) cost() int { return entryOverhead + e.message.cost() }

// A Hold keeps the messages after its position in the history of a filter, except for those that are handled.
type Hold struct {
	history  *history
	position atomic.Uint64
	done     positions.Set                     // the handled ones, at first; guarded by the history's lock
	cursor   *Cursor                           // knows them once it exists; guarded likewise
	copy     func(position uint64, m *Message) // see CopyTo
	lagging  func()                            // see Collect; guarded by the history's lock
	mirrors  bool                              // it feeds a mirror, and keeps no message; guarded likewise

	retainedVersion uint64 // of the retained messages at its first position
}

// HoldHistory returns a hold at the end of a filter's history, which it begins if necessary.
func (b *Memory) HoldHistory(filter string, pattern bool, user string) (*Hold, error) {
	ts := b.tables()
	hold := findHistory(ts, filter, pattern).newHold()
	for hold == nil {
		h, err := openHistory(ts, filter, pattern, user)
		if err != nil {
			return nil, err
		}
		hold = h.newHold()
	}
	return hold, nil
}

// findHistory returns the history of a filter, or nil. Unlike openHistory, it stops no publisher.
func findHistory(ts *tables, filter string, pattern bool) *history {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	set := ts.index.find(filter, pattern, ts.syntax)
	if set == nil {
		return nil
	}
	return set.history
}

func openHistory(ts *tables, filter string, pattern bool, user string) (*history, error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	set := ts.index.open(filter, pattern, ts.syntax)
	if set.history != nil {
		return set.history, nil
	}
	h := &history{tables: ts, set: set, filter: Binding{Filter: filter, Pattern: pattern}, user: user}
	err := h.begin()
	if err != nil {
		ts.index.closeIfUnused(set, filter)
	}
	return h, err
}

// newHold returns nil if h is nil or was dropped. It may wait for a large fan-out, so the broker's lock is not held.
func (h *history) newHold() *Hold {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.dropped {
		return nil
	}
	hold := &Hold{history: h, retainedVersion: h.tables.retained.currentVersion()}
	hold.position.Store(h.head)
	h.holds[hold] = struct{}{}
	h.setAbandoned(false)
	return hold
}

// begin puts a new history into the index. The broker's lock is held.
func (h *history) begin() error {
	ts := h.tables
	if err := ts.budget.Reserve(budget.Subscriptions, h.fixedCost(), 0); err != nil {
		return err
	}
	h.serial = ts.queues.nextSerial()
	h.id = 1 + mathrand.Uint64N(1<<52) // JavaScript can represent it
	rand.Read(h.secret[:])
	h.holds = map[*Hold]struct{}{}
	h.set.history = h
	return nil
}

func (h *history) fixedCost() int { return historyOverhead + len(h.filter.Filter) }

// before returns the position before the first of entries. mu is held.
func (h *history) before() uint64 { return h.head - uint64(len(h.entries)) }

// entry returns the entry of a position, or nil. mu is held.
func (h *history) entry(position uint64) *historyEntry {
	if e := h.entryFrom(position); e != nil && e.position == position {
		return e
	}
	return nil
}

// entryFrom returns the first entry at or after a position, or nil. mu is held.
func (h *history) entryFrom(position uint64) *historyEntry {
	if position <= h.before() {
		i := sort.Search(len(h.older), func(i int) bool { return h.older[i].position >= position })
		if i < len(h.older) {
			return &h.older[i]
		}
		position = h.before() + 1
	}
	if position > h.head {
		return nil
	}
	return &h.entries[position-h.before()-1]
}

// add appends a message that the subscriptions have been offered. mu is held.
func (h *history) add(m *Message, settings *Settings) {
	h.head++
	entry := historyEntry{position: h.head, message: m, settings: settings, added: time.Now()}
	h.entries = append(h.entries, entry)
	for _, hold := range h.copies {
		hold.copy(h.head, m)
	}
	h.grow(entry.cost())
	h.grown(entry.cost())
}

// lockHistories locks the histories of a publish, so that all their subscriptions get messages in the same order. The
// broker's lock is held, so no subscription begins between the match and this call.
func (match *topicMatch) lockHistories() {
	slices.SortFunc(match.histories, func(a, b *history) int { return cmp.Compare(a.serial, b.serial) })
	match.histories = slices.Compact(match.histories)
	for _, h := range match.histories {
		h.mu.Lock()
		h.offering = h.head + 1
	}
}

func (match *topicMatch) unlockHistories() {
	for _, h := range match.histories {
		h.mu.Unlock()
	}
}

// keeps reports whether the history stands for a subscriber that has no subscription in this broker.
func (h *history) keeps() bool {
	return !h.filter.monitors() && (h.remote.Load() > 0 || h.pinned.Load())
}

// History returns the random ID of the history, and a random secret.
func (hold *Hold) History() (id uint64, secret []byte) {
	return hold.history.id, hold.history.secret[:]
}

// Position returns the position after which the hold keeps all messages.
func (hold *Hold) Position() uint64 { return hold.position.Load() }

// MoveTo sets what the hold keeps. The history may already lack some of that.
func (hold *Hold) MoveTo(p Progress) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	hold.done = p.set()
	hold.position.Store(min(p.After, h.head))
}

// Rewind moves the hold back, if the history has all messages that are needed there. It returns when the first of them
// was published, or the present if there is none.
func (hold *Hold) Rewind(p Progress) (published time.Time, complete bool) {
	done := p.set()
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if done.Last() > h.head {
		return time.Time{}, false
	}
	for needed := done.NextMissing(0); needed <= h.before(); needed = done.NextMissing(needed + 1) {
		if h.entry(needed) == nil {
			return time.Time{}, false
		}
	}
	hold.done = done
	hold.position.Store(p.After)
	if first := h.entry(done.NextMissing(0)); first != nil {
		return first.added, true
	}
	return time.Now(), true
}

// Retained moves the hold to the end, and returns the retained messages as they are there.
func (hold *Hold) Retained() []*Message {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	hold.position.Store(h.head)
	return h.tables.retained.match(h.filter.Filter, h.filter.Pattern, h.tables.syntax)
}

// RetainedBefore returns copies of the retained messages that the history does not have after a position. They are
// marked as repeated.
func (hold *Hold) RetainedBefore(position uint64) (older []*Message) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	replaced := map[string]bool{}
	for later := h.entryFrom(position + 1); later != nil; later = h.entryFrom(later.position + 1) {
		if m := later.message; m.Retain {
			replaced[m.To.Name] = true
		}
	}
	for _, m := range h.tables.retained.match(h.filter.Filter, h.filter.Pattern, h.tables.syntax) {
		if !replaced[m.To.Name] {
			again := *m
			again.Repeated = true
			older = append(older, &again)
		}
	}
	return older
}

// ReadBack returns the needed messages up to a position, newest first, until they exceed a size or one is gone.
func (hold *Hold) ReadBack(p Progress, through uint64, bytes int) (at []uint64, newestFirst []*Message) {
	var needed [][2]uint64
	for first, last := range new(p.set()).Missing(1, through) {
		needed = append(needed, [2]uint64{first, last})
	}
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range slices.Backward(needed) {
		for position := r[1]; position >= r[0]; position-- {
			e := h.entry(position)
			if e == nil || bytes <= 0 {
				return at, newestFirst
			}
			at = append(at, position)
			newestFirst = append(newestFirst, e.message)
			bytes -= e.message.size()
		}
	}
	return at, newestFirst
}

// CopyTo moves the hold to the end, and calls pass with that position and no message. It then calls pass for each
// further message. pass must not block or call the broker.
func (hold *Hold) CopyTo(pass func(position uint64, m *Message)) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	hold.copy = pass
	hold.position.Store(h.head)
	h.copies = append(h.copies, hold)
	pass(h.head, nil)
}

// CountRemote adds to the number of subscribers that other nodes serve from this history.
func (hold *Hold) CountRemote(subscribers int) { hold.history.remote.Add(int64(subscribers)) }

// topicOf is the destination that a mirrored message is matched by.
func topicOf(m *Message) *address.Destination {
	return &address.Destination{Routing: address.Multicast, Name: m.To.Name}
}
