package auth

import (
	"errors"
	"hash/maphash"
	"sync"
	"time"
)

const (
	failureWindow  = time.Minute
	namesPerSource = 10      // one IP address may use up the failures of this many user names
	maxFailureKeys = 1 << 18 // bounds the table at a few megabytes
)

// A throttle counts failed logins in fixed windows. The count is per address and name, so that one misconfigured
// client does not lock out the other users behind its NAT.
type throttle struct {
	mu     sync.Mutex
	start  time.Time
	seed   maphash.Seed
	counts map[uint64]int
}

// keys returns the keys in counts for an address, and for a user name at that address. It starts a new window if one is
// due. mu is held.
func (t *throttle) keys(source, name string) (ofSource, ofName uint64) {
	if time.Since(t.start) >= failureWindow || len(t.counts) >= maxFailureKeys {
		t.start = time.Now()
		t.seed = maphash.MakeSeed()
		t.counts = map[uint64]int{}
	}
	return maphash.String(t.seed, source), maphash.String(t.seed, source+" "+name)
}

func (t *throttle) blocked(source, name string, limit int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	ofSource, ofName := t.keys(source, name)
	return t.counts[ofName] >= limit || t.counts[ofSource]/namesPerSource >= limit
}

func (t *throttle) fail(source, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ofSource, ofName := t.keys(source, name)
	t.counts[ofSource]++
	t.counts[ofName]++
}

// mayBeGuess reports whether a refusal counts against limits.failedLogins. A genuine token that is expired or revoked
// does not count, and neither does an API call without a token. Such a client must be told the real reason every time:
// it needs a new token, and waiting does not help.
func mayBeGuess(p proof, refusal error) bool {
	if p.token == "" {
		return p.runtime != noRuntime
	}
	return errors.As(refusal, new(unverifiedError))
}
