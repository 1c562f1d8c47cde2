package destinations

import (
	"sync/atomic"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// An access is a use of a resolved destination. It does not depend on how the client spelled the name.
type access struct {
	use     Use
	to      address.Destination
	pattern bool
	shared  bool // other clients consume from the same subscription
}

// decide is the only place that permits the use of a queue or topic. Anything that it does not permit is refused. For a
// wildcard subscription that is wider than the user's permissions, the result only lists the patterns whose messages
// the subscription may receive. A nil user is a client of an open node, or the embedding program.
func (r *Resolver) decide(u *User, a access) (only []string, ok bool) {
	s := r.Syntax()
	switch {
	case a.to.Temporary: // knowing the name is the permission, so a pattern is refused
		return nil, !a.pattern && a.use != Manage
	case r.Allows(u, a.use, a.to):
		return nil, true
	case u == nil:
		return nil, false
	case a.to.Host != "": // the peer checks this node's key, which is enough for the sends of configured users
		return nil, a.use == Send && !u.FromToken
	case !a.pattern || a.shared:
		return nil, false
	}
	for i := range u.Rights {
		right := &u.Rights[i]
		if right.hasType(a.to.Routing) && right.allows(a.use) && broker.Overlaps(s, right.Pattern, a.to.Name) {
			only = append(only, right.Pattern)
		}
	}
	return only, only != nil
}

// authorize checks a request's permission before its address is looked up or created.
func (r *Resolver) authorize(request *Request, res *Resolution) error {
	_, ok := r.decide(request.User, access{request.Use, res.Destination, res.Pattern, res.Group != ""})
	if !ok || res.Temporary && request.Use != Send && !mayConsumeTemporary(res.Name, request.Owner) {
		r.reportRefusal(request.User, request.Use, res.Destination)
		return refuse(address.NotAuthorized, string(request.Use))
	}
	return r.authorizeParameters(request.User, res.Destination)
}

// Authorize returns an *address.DestinationError unless the user has a permission for one resolved destination.
// Unlike Resolve, it does not check who owns a temporary one.
func (r *Resolver) Authorize(u *User, use Use, d address.Destination) error {
	if _, ok := r.decide(u, access{use: use, to: d}); !ok {
		return refuse(address.NotAuthorized, string(use))
	}
	return nil
}

// knows reports whether a user has any permission for a destination, and so may learn whether it exists.
func (u *User) knows(d address.Destination, s address.Syntax) bool {
	return u.allows(Send, d, s) || u.allows(Browse, d, s) || u.allows(Manage, d, s) || u.allows(create, d, s)
}

// A Principal is a logged-in client, whose permissions can change.
type Principal interface{ User() *User }

// A Guard keeps a consumer and its subscription within the client's current permissions. It implements broker.Guard,
// and is safe for concurrent use.
type Guard struct {
	resolver *Resolver
	client   Principal
	access
	last atomic.Pointer[decision]
}

// A decision is a Guard's cached result. It is valid while the user is unchanged and the node stays open or restricted.
type decision struct {
	user    *User
	open    bool
	allowed bool
	scope   broker.Scope // by value, because each delivery would otherwise read one more cache line
}

// permitted returns nil if the client may receive nothing.
func (d *decision) permitted() *broker.Scope {
	if !d.allowed {
		return nil
	}
	return &d.scope
}

// Guard returns the guard for what a client has resolved. A subscription with a Group is shared.
func (r *Resolver) Guard(client Principal, use Use, from Resolution) *Guard {
	return &Guard{resolver: r, client: client, access: access{use, from.Destination, from.Pattern, from.Group != ""}}
}

// Shared returns the guard for one of several consumers of a subscription. Any of them may get any message, so each
// needs the permission for the whole pattern.
func (g *Guard) Shared() *Guard {
	return &Guard{resolver: g.resolver, client: g.client, access: access{g.use, g.to, g.pattern, true}}
}

// Client returns whose permissions the guard follows.
func (g *Guard) Client() Principal { return g.client }

// Scope implements broker.Guard.
func (g *Guard) Scope() *broker.Scope {
	user := g.client.User()
	open := g.resolver.rules.Load().open
	if last := g.last.Load(); last != nil && last.user == user && last.open == open {
		return last.permitted()
	}
	next := &decision{user: user, open: open}
	if only, ok := g.resolver.decide(user, g.access); ok && (user != nil || open) {
		next.allowed = true
		next.scope = broker.Scope{User: user.ID(), Temporary: g.to.Temporary, Narrowed: only != nil, Patterns: only}
	}
	g.last.Store(next)
	return next.permitted()
}

// Check returns an *address.DestinationError if the client may receive nothing.
func (g *Guard) Check() error {
	if g.Scope() == nil {
		g.resolver.reportRefusal(g.client.User(), g.use, g.to)
		return refuse(address.NotAuthorized, string(g.use))
	}
	return nil
}

// Binding returns the binding that subscribes to the guarded topic or pattern.
func (g *Guard) Binding(qos uint8, selector *broker.Selector) broker.Binding {
	b := broker.Binding{Filter: g.to.Name, Pattern: g.pattern, QoS: qos, Selector: selector, Guard: g}
	if g.shared { // a shared subscription outlives this consumer's permission
		b.Guard = &broker.Scope{User: g.client.User().ID(), Temporary: g.to.Temporary}
	}
	return b
}

func (r *Resolver) reportRefusal(u *User, use Use, to address.Destination) {
	if r.Refusals != nil {
		to.Parameters = ""
		r.Refusals(u, use, to)
	}
}
