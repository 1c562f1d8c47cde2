package broker

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// Losses lets a subscriber find out that its subscription lacks messages. It is safe for concurrent use.
type Losses struct {
	revision atomic.Uint64
	ahead    atomic.Bool // places has a loss; changed under mu
	watcher  atomic.Pointer[func()]
	scope    atomic.Pointer[Scope] // the latest that history has seen; nil unless permissions are followed

	mu      sync.Mutex         // may be taken while any lock of the broker is held
	history *scopeHistory      // nil until it is needed
	untold  bool               // the subscriber has not confirmed the latest loss
	store   func(state []byte) // rewrites the queue's entry; nil unless losses are stored
	places  lossPlaces
}

// toldProtocol is the protocol whose subscribers can be told of losses.
const toldProtocol = "native"

// Losses implements Consumer.
func (c *consumer) Losses() *Losses { return &c.queue.losses }

// Revision returns a number that is drawn when the queue is created, and again whenever it loses a message. It is 0
// for a queue that was read from the journal and has no loss to tell of.
func (l *Losses) Revision() uint64 { return l.revision.Load() }

// OnNext calls lost once, at the next loss, unless a later call replaces it. lost must not block or call the broker.
func (l *Losses) OnNext(lost func()) { l.watcher.Store(&lost) }

// Revise records a loss.
func (l *Losses) Revise() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lose()
	if !l.untold {
		l.untold = true
		l.save()
	}
}

func (l *Losses) draw() {
	l.revision.Store(1 + rand.Uint64N(1<<52)) // JavaScript can represent it
	lost := l.watcher.Swap(nil)
	if lost != nil {
		(*lost)()
	}
}

// Untold reports whether there is a loss that Told has not confirmed. A stored subscription keeps that fact.
func (l *Losses) Untold() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.untold
}

// Told records that the subscriber knows of the losses up to a revision.
func (l *Losses) Told(revision uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.untold && revision == l.Revision() {
		l.untold = false
		l.places = lossPlaces{}
		l.ahead.Store(false)
		l.save()
	}
}

// FollowScope implements Queue.
func (q *queue) FollowScope() {
	q.tables.mu.RLock()
	defer q.tables.mu.RUnlock()
	for _, binding := range q.bindings.all() {
		q.losses.follow(binding)
	}
}

func (l *Losses) follow(binding *activeBinding) {
	l.mu.Lock()
	if l.history == nil || l.history.filter != binding.Filter {
		l.history = &scopeHistory{filter: binding.Filter}
		l.scope.Store(nil)
	}
	l.scope.CompareAndSwap(nil, binding.scope())
	l.mu.Unlock()
	l.observe(binding.Guard, binding.queue.resources.syntax)
}

// AssumeWithdrawn counts all that the subscription may not read as withdrawn, so that any of it is reported as a loss
// when it is granted. It follows FollowScope, for a subscription that replaces one whose permissions are unknown.
func (l *Losses) AssumeWithdrawn() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if scope := l.scope.Load(); scope != nil && scope.Narrowed {
		l.history.withdrawn = []string{l.history.filter}
	}
}

// denied notes that a guard has kept a topic from the subscription, in case the permission returns before FollowScope.
func (l *Losses) denied(g Guard, topic *address.Destination, syntax address.Syntax) {
	known := l.scope.Load()
	if known != nil && known != g.Scope() && known.includes(topic, syntax) {
		l.observe(g, syntax)
	}
}

func (l *Losses) observe(g Guard, syntax address.Syntax) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.scope.Load()
	now := scopeOf(g)
	if before == nil || before == now && len(l.history.withdrawn) == 0 {
		return
	}
	l.scope.Store(now)
	withdrawn := l.history.withdrawn
	returned := l.history.change(before, now, syntax)
	if returned {
		l.lose()
		l.untold = true
	}
	if returned || !slices.Equal(withdrawn, l.history.withdrawn) {
		l.save()
	}
}

// attach keeps the losses of a stored subscription at the end of its entry.
func (l *Losses) attach(q *queue) {
	if q.entry == nil || q.id.Protocol != toldProtocol {
		return
	}
	fixed := encodeQueue(q)
	l.store = func(state []byte) {
		q.resources.admission.Accepted().Set(q.entry, journal.Queue, slices.Concat(fixed, state))
	}
}

func (l *Losses) save() {
	if l.store == nil {
		return
	}
	h := cmp.Or(l.history, new(scopeHistory))
	e := journal.Encoder{}.Flags(l.untold).Strings(h.filter)
	l.store(e.Uint(uint64(len(h.withdrawn))).Strings(h.withdrawn...))
}

// restore reads what save has written, if anything.
func (l *Losses) restore(d *journal.Decoder) {
	if d.More() {
		l.history = new(scopeHistory)
		d.Flags(&l.untold)
		d.Strings(&l.history.filter)
		l.history.withdrawn = make([]string, d.Count())
		for i := range l.history.withdrawn {
			d.Strings(&l.history.withdrawn[i])
		}
	}
	l.revision.Store(0)
	if l.untold { // its place is not stored, so it follows all stored messages
		l.lose()
	}
}

// record notes a dropped message, unless its sender, its consumer or a permission meant it to be dropped.
func (l *Losses) record(why drops.Reason) {
	switch why {
	case drops.Expired, drops.Replaced, drops.Undeliverable, drops.NotAuthorized:
	default:
		l.Revise()
	}
}
