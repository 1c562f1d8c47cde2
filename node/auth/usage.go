package auth

import (
	"sync"
	"time"
)

// accountKey names a user, or the IP address of anonymous clients.
type accountKey struct{ user, source string }

// An account is what all connections of one user use together.
type account struct {
	key accountKey

	// Guarded by Authenticator.mu.
	logins, connections, subscriptions int
	pruning                            bool

	mu    sync.Mutex // also guards the meters of the account's logins
	meter meter
}

// A deviceKey is a Credentials.Device of one user.
type deviceKey struct{ user, device string }

func (l *Login) deviceKey() deviceKey { return deviceKey{l.account.key.user, l.device} }

// A deviceTable counts the connections of each device. There are two while one replaces the other.
type deviceTable map[deviceKey]int

func (t deviceTable) count(key deviceKey, by int) {
	if t[key] += by; t[key] == 0 {
		delete(t, key)
	}
}

// untilEmpty returns how long the account's meter takes to empty.
func (a *account) untilEmpty() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	m := &a.meter
	m.leak(time.Now())
	return max(m.messages.untilEmpty(), m.bytes.untilEmpty())
}
