package destinations

import (
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Refusal says that a user lacks a permission.
type Refusal struct {
	User *User
	Use  Use
	To   address.Destination
}

// OnRefusal sets a function that learns of the refusals of Resolve and Guard.Check. Call it before those. The function
// must not block.
func (r *Resolver) OnRefusal(report func(Refusal)) { r.onRefusal = report }

func (r *Resolver) report(u *User, use Use, to address.Destination) {
	if r.onRefusal == nil {
		return
	}
	if to.Temporary { // its name is a secret
		to.Name = "hidden"
	}
	to.Parameters = ""
	r.onRefusal(Refusal{u, use, to})
}

// AllowsAny reports whether a user has a permission for some name that a pattern matches. A pattern without a type
// stands for queues and topics.
func (r *Resolver) AllowsAny(u *User, use Use, pattern address.Destination) bool {
	return u == nil || slices.ContainsFunc(u.Rights, func(right Right) bool {
		typed := pattern.Routing == address.Unrouted || right.hasType(pattern.Routing)
		return typed && right.allows(use) && broker.Overlaps(r.Syntax(), right.Pattern, pattern.Name)
	})
}
