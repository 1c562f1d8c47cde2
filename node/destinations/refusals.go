package destinations

import "github.com/hyroute/hyroute/runtime/address"

// A refusalObserver learns that a user lacks a permission. It must not block, nor reveal a temporary destination's
// name. It is not a function, which would make Resolver incomparable.
type refusalObserver interface {
	Refused(u *User, use Use, to address.Destination)
}

func report(o refusalObserver, u *User, use Use, to address.Destination) {
	if o == nil {
		return
	}
	to.Parameters = ""
	o.Refused(u, use, to)
}
