package destinations

import "github.com/hyroute/hyroute/runtime/address"

// A refusalFunc learns that a user lacks a permission. It must not block, nor reveal a temporary destination's name.
type refusalFunc = func(u *User, use Use, to address.Destination)

func report(refused refusalFunc, u *User, use Use, to address.Destination) {
	if refused == nil {
		return
	}
	to.Parameters = ""
	refused(u, use, to)
}
