package inbound

import (
	"cmp"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/backpressure"
)

// Pace returns when the client's rate limits allow a message of that size, or with the cause for which the connection
// must end. await, which may be nil, runs a wait.
func (r *Reader) Pace(login *auth.Login, size int, await func(wait func())) error {
	if !login.RateLimited() {
		return nil
	}
	if err := (backpressure.Sender{Present: r.KeepOpen}).Pace(login, size, await); err != nil {
		return cmp.Or(r.Cause(), err)
	}
	return r.Denied()
}

// Retry calls send, and repeats it while a queue is full. patience replaces backpressure.Patience, unless it is 0.
func (r *Reader) Retry(patience time.Duration, send func() error) error {
	sender := backpressure.Sender{Patience: cmp.Or(patience, backpressure.Patience), Present: r.KeepOpen}
	return sender.Retry(func() error {
		if err := r.Denied(); err != nil {
			return err
		}
		return send()
	})
}

// KeepOpen restarts the idle timeout of a connection that is not read while it waits, and reports whether it is neither
// stopped nor closed on this side.
func (r *Reader) KeepOpen() bool { return r.Cause() == nil && r.renewDeadline() == nil }
