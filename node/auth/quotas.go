package auth

import (
	"cmp"

	"github.com/hyroute/hyroute/node/destinations"
)

// The parts of the names of limits.
const (
	perConnection = "limits.perConnection."
	perUser       = "limits.perUser."
	ownLimits     = "user.limits."

	connections       = "connections"
	subscriptions     = "subscriptions"
	messagesPerSecond = "messagesPerSecond"
	bytesPerSecond    = "bytesPerSecond"
)

// quotas returns the limits that apply to the client. Each of its user's own limits replaces both of the node's.
func (l *Login) quotas() (connection, user destinations.Quota) {
	limits := &l.auth.rules.Load().limits
	connection, user = limits.PerConnection, limits.PerUser
	u := l.User()
	if u == nil {
		return connection, user
	}
	replace := func(own int, ofConnection, ofUser *int) {
		if own > 0 {
			*ofConnection, *ofUser = own, own
		}
	}
	user.Connections = cmp.Or(u.Limits.Connections, user.Connections)
	replace(u.Limits.Subscriptions, &connection.Subscriptions, &user.Subscriptions)
	replace(u.Limits.MessagesPerSecond, &connection.MessagesPerSecond, &user.MessagesPerSecond)
	replace(u.Limits.BytesPerSecond, &connection.BytesPerSecond, &user.BytesPerSecond)
	return connection, user
}

// reached reports that the client has reached a limit of quotas, and returns the error that names it.
func (l *Login) reached(scope, key string, value int) error {
	if u := l.User(); u != nil && u.Limits.Get(key) > 0 {
		scope = ownLimits
	}
	return l.limited(&LimitError{scope + key, value})
}

// lowest returns the lower of two limits, of which 0 is none.
func lowest(a, b int) int { return min(cmp.Or(a, b), cmp.Or(b, a)) }
