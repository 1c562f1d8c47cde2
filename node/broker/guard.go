package broker

import (
	"bytes"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Guard tells the broker what a subscriber or consumer may receive at this moment. The broker asks before it gives a
// message to a subscription, and again before it delivers one. Package destinations makes the guards of clients.
type Guard interface {
	// Scope returns nil if the permission was withdrawn. It must not block or call the broker.
	Scope() *Scope
}

// A Scope is the subset of a binding's topics that its subscriber may receive. It must not be modified once in use.
type Scope struct {
	User      string   // the user whose storage quota the subscription counts against
	Temporary bool     // the binding is for the temporary topic of that name, not the ordinary one
	Narrowed  bool     // only the topics that match one of Patterns are included
	Patterns  []string // in canonical form

	recent atomic.Int32 // the pattern that matched last, which is tried first
}

// Scope implements Guard, for permissions that do not change.
func (s *Scope) Scope() *Scope { return s }

func (s *Scope) includes(topic *address.Destination, syntax address.Syntax) bool {
	if s == nil || s.Temporary != topic.Temporary {
		return false
	}
	if !s.Narrowed {
		return true
	}
	recent := int(s.recent.Load())
	if recent < len(s.Patterns) && matchQuickly(syntax, s.Patterns[recent], topic.Name) {
		return true
	}
	for i, pattern := range s.Patterns {
		if i != recent && matchQuickly(syntax, pattern, topic.Name) {
			s.recent.Store(int32(i))
			return true
		}
	}
	return false
}

// matchQuickly is Syntax.Match with a fast path. It runs for each delivery, so it decides from the pattern's literal
// prefix where it can.
func matchQuickly(s address.Syntax, pattern, name string) bool {
	for i := range len(pattern) {
		c := pattern[i]
		switch {
		case c == s.Any && i == len(pattern)-1 && i > 0 && pattern[i-1] == s.Separator:
			return true
		case c == s.Any || c == s.One || c == '\\' || i == len(name):
			return s.Match(pattern, name)
		case c != name[i]:
			return false
		}
	}
	return len(pattern) == len(name)
}

// permits reports whether the binding may collect a topic that its filter matches.
func (b *Binding) permits(topic *address.Destination, syntax address.Syntax) bool {
	return b.Guard == nil || b.Guard.Scope().includes(topic, syntax)
}

// scope returns the binding's current scope, which includes no topic if the permission was withdrawn.
func (b *Binding) scope() *Scope { return scopeOf(b.Guard) }

func scopeOf(g Guard) *Scope {
	if g == nil {
		return &Scope{}
	}
	if s := g.Scope(); s != nil {
		return s
	}
	return &Scope{Narrowed: true}
}

// revoked reports whether a consumer has lost its permission. Such a consumer gets no further deliveries.
func (o *ConsumerOptions) revoked() bool { return o.Guard != nil && o.Guard.Scope() == nil }

// forbids reports whether d is outside the current permissions of a subscription's consumer. That happens if the
// subscription collected the message under wider permissions.
func (c *consumer) forbids(d *Delivery) bool {
	if c.options.Guard == nil || c.queue.destination.Routing != address.Unrouted {
		return false
	}
	s := c.options.Guard.Scope()
	return s != nil && !s.includes(&d.Message.To, c.queue.resources.syntax)
}

// SetGuard implements Queue.
func (q *queue) SetGuard(filter string, g Guard) {
	q.tables.mu.Lock()
	defer q.tables.mu.Unlock()
	if binding := q.bindings.find(filter); binding != nil {
		binding.setGuard(g)
	}
}

// setGuard replaces the binding's guard, and stores its scope if that has changed. The broker's write lock must be
// held.
func (binding *activeBinding) setGuard(g Guard) {
	binding.Guard = g
	binding.queue.losses.observe(g, binding.queue.resources.syntax)
	binding.queue.billing.setOwner(binding.scope().User)
	if binding.entry == nil {
		return
	}
	if scope := appendScope(nil, binding.scope()); !bytes.Equal(scope, binding.storedScope) {
		binding.storedScope = scope
		binding.queue.resources.admission.Accepted().Set(binding.entry, journal.Binding, encodeBinding(binding))
	}
}

// StoreScopes makes a durable broker store the current scopes of its subscriptions. After a restart, a subscription
// uses its stored scope until its subscriber reconnects. Call StoreScopes when permissions have changed.
func (b *Memory) StoreScopes() {
	if b.Journal() == nil {
		return
	}
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, q := range ts.queues.subscriptions() {
		for _, binding := range q.bindings.all() {
			if _, fixed := binding.Guard.(*Scope); binding.Guard != nil && !fixed {
				binding.setGuard(binding.Guard)
			}
		}
	}
}

// appendScope encodes a scope. It appends nothing for the zero Scope.
func appendScope(e journal.Encoder, s *Scope) journal.Encoder {
	if s.User == "" && !s.Temporary && !s.Narrowed {
		return e
	}
	return e.Strings(s.User).Flags(s.Temporary, s.Narrowed).Uint(uint64(len(s.Patterns))).Strings(s.Patterns...)
}

func readScope(d *journal.Decoder) *Scope {
	s := &Scope{}
	if d.More() {
		d.Strings(&s.User)
		d.Flags(&s.Temporary, &s.Narrowed)
		s.Patterns = make([]string, d.Count())
		for i := range s.Patterns {
			d.Strings(&s.Patterns[i])
		}
	}
	return s
}
