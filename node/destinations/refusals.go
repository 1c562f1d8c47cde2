package destinations

import "github.com/hyroute/hyroute/runtime/address"

// A RefusalObserver learns that a user lacks a permission. It must not block.
type RefusalObserver interface {
	Refused(u *User, use Use, to address.Destination)
}

func report(o RefusalObserver, u *User, use Use, to address.Destination) {
	if o == nil {
		return
	}
	if to.Temporary { // its name is a secret
		to.Name = "hidden"
	}
	to.Parameters = ""
	o.Refused(u, use, to)
}
