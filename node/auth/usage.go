package auth

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

// A meter is a leaky bucket for messages and bytes that holds one second's worth. It admits a message while it is not
// full, so a message larger than bytesPerSecond can pass and is paid for afterwards.
type meter struct {
	at              time.Time
	messages, bytes float64
}

func (m *meter) check(now time.Time, q *destinations.Quota, scope string) *LimitError {
	elapsed := now.Sub(m.at).Seconds()
	m.at = now
	m.messages = leak(m.messages, q.MessagesPerSecond, elapsed)
	m.bytes = leak(m.bytes, q.BytesPerSecond, elapsed)
	switch {
	case q.MessagesPerSecond > 0 && m.messages+1 > float64(q.MessagesPerSecond):
		return &LimitError{scope + ".messagesPerSecond", q.MessagesPerSecond}
	case q.BytesPerSecond > 0 && m.bytes >= float64(q.BytesPerSecond):
		return &LimitError{scope + ".bytesPerSecond", q.BytesPerSecond}
	}
	return nil
}

func leak(level float64, perSecond int, seconds float64) float64 {
	if perSecond == 0 {
		return 0
	}
	return max(0, level-seconds*float64(perSecond))
}

func (m *meter) add(messages, bytes int) {
	m.messages += float64(messages)
	m.bytes += float64(bytes)
}

func limitsRate(q *destinations.Quota) bool { return q.MessagesPerSecond > 0 || q.BytesPerSecond > 0 }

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

// debt returns how long the account's meter takes to empty.
func (a *account) debt(q *destinations.Quota) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.meter.check(time.Now(), q, "")
	seconds := max(a.meter.messages/float64(max(1, q.MessagesPerSecond)),
		a.meter.bytes/float64(max(1, q.BytesPerSecond)))
	return time.Duration(seconds * float64(time.Second))
}
