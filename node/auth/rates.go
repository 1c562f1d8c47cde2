package auth

import (
	"math"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

// A bucket is a leaky bucket that holds one second's worth, and admits an amount while it is not full. An amount that
// is larger than the bucket becomes debt, which only unused rate repays. So a large message delays the next large one,
// but no small ones.
type bucket struct{ rate, level, debt float64 }

func (b *bucket) leak(seconds float64) {
	leaked := seconds * b.rate
	b.debt = max(0, b.debt-max(0, leaked-b.level))
	b.level = max(0, b.level-leaked)
}

func (b *bucket) setRate(perSecond int) {
	b.rate = float64(perSecond)
	if perSecond == 0 {
		*b = bucket{}
	}
}

// delay returns how long an amount has to wait.
func (b *bucket) delay(amount int) time.Duration {
	if float64(amount) > b.rate && b.debt > 0 {
		return b.untilEmpty()
	}
	return b.timeToLeak(b.level + 1 - b.rate)
}

func (b *bucket) untilEmpty() time.Duration { return b.timeToLeak(b.level + b.debt) }

func (b *bucket) timeToLeak(amount float64) time.Duration {
	if b.rate == 0 || amount <= 0 {
		return 0
	}
	return time.Duration(math.Ceil(min(amount/b.rate, math.MaxInt32) * float64(time.Second)))
}

// add takes a negative amount to undo an earlier call.
func (b *bucket) add(amount int) {
	if n := float64(amount); math.Abs(n) > b.rate {
		b.debt = max(0, b.debt+n)
	} else {
		b.level = max(0, b.level+n)
	}
}

// A meter applies the rate limits of one connection or one user.
type meter struct {
	at              time.Time
	messages, bytes bucket
}

func (m *meter) leak(now time.Time) {
	seconds := now.Sub(m.at).Seconds()
	m.at = now
	m.messages.leak(seconds)
	m.bytes.leak(seconds)
}

// delay returns how long messages have to wait, and the key and value of the limit that says so.
func (m *meter) delay(now time.Time, q destinations.Quota, messages, bytes int) (time.Duration, string, int) {
	m.leak(now)
	m.messages.setRate(q.MessagesPerSecond)
	m.bytes.setRate(q.BytesPerSecond)
	forMessages, forBytes := m.messages.delay(messages), m.bytes.delay(bytes)
	if forMessages >= forBytes {
		return forMessages, messagesPerSecond, q.MessagesPerSecond
	}
	return forBytes, bytesPerSecond, q.BytesPerSecond
}

func (m *meter) add(messages, bytes int) {
	m.messages.add(messages)
	m.bytes.add(bytes)
}

// RateLimited reports whether any rate limit applies to the client.
func (l *Login) RateLimited() bool {
	return !l.internal && !l.delegate && (l.MessageRate() > 0 || l.byteRate() > 0)
}

// MessageRate returns the lowest limit on the client's messages per second, or 0 if there is none.
func (l *Login) MessageRate() int {
	connection, user := l.quotas()
	return lowest(connection.MessagesPerSecond, user.MessagesPerSecond)
}

func (l *Login) byteRate() int {
	connection, user := l.quotas()
	return lowest(connection.BytesPerSecond, user.BytesPerSecond)
}

// BulkRelay returns how many bytes of bulk data per second the client may relay although it has a direct path. The
// result never exceeds a byte rate limit, because that limit would refuse the frames.
func (l *Login) BulkRelay() int {
	rate := l.auth.rules.Load().limits.BulkRelay
	return min(rate, lowest(rate, l.byteRate()))
}

// Allow counts one message against the rate limits. The error is a *LimitError.
func (l *Login) Allow(bytes int) error { return l.AllowN(1, bytes) }

// AllowN is Allow for any number of messages.
func (l *Login) AllowN(messages, bytes int) error {
	_, err := l.Reserve(messages, bytes, 0)
	return err
}

// Reserve counts messages against the rate limits, and returns how long they have to wait. So the senders of one user
// take turns. If the wait would be longer than longest, Reserve counts nothing and returns a *LimitError.
func (l *Login) Reserve(messages, bytes int, longest time.Duration) (time.Duration, error) {
	if !l.RateLimited() {
		return 0, nil
	}
	connection, user := l.quotas()
	l.account.mu.Lock()
	defer l.account.mu.Unlock()
	now := time.Now()
	scope := perConnection
	delay, key, value := l.meter.delay(now, connection, messages, bytes)
	if d, k, v := l.account.meter.delay(now, user, messages, bytes); d > delay {
		scope, delay, key, value = perUser, d, k, v
	}
	if delay > 0 {
		err := l.reached(scope, key, value)
		if delay > longest {
			return 0, err
		}
	}
	l.meter.add(messages, bytes)
	l.account.meter.add(messages, bytes)
	return delay, nil
}

// Refund undoes Reserve for messages that were not sent.
func (l *Login) Refund(messages, bytes int) {
	l.account.mu.Lock()
	defer l.account.mu.Unlock()
	l.meter.add(-messages, -bytes)
	l.account.meter.add(-messages, -bytes)
}
