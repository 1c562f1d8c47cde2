package node

import (
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/message"
)

// verified is what the node tells others about a sender's login. It is zero for an anonymous sender.
type verified struct{ user, info string }

func verifiedOf(u *destinations.User) verified { return verified{u.ID(), u.Details()} }

// append adds the members user and info to an unfinished JSON object, unless they are empty.
func (v verified) append(object []byte) []byte {
	if v.user != "" {
		object = message.AppendString(append(object, `,"user":`...), v.user)
	}
	return appendInfo(object, v.info)
}

func appendInfo(object []byte, info string) []byte {
	if info == "" {
		return object
	}
	return append(append(object, `,"info":`...), info...)
}
