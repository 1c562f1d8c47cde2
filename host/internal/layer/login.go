package layer

import (
	"context"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

const loginCheckDelay = 250 * time.Millisecond

// AwaitRefusedLogin waits until the node keeps refusing the login, and returns the error for the work that label names.
// It returns nil if ctx ends or the runtime stops first.
func AwaitRefusedLogin(ctx context.Context, p Port, label string) *Error {
	changed := make(chan struct{}, 1)
	defer p.Watch(func(Change) { nonblocking.Signal(changed) })()
	for ctx.Err() == nil {
		if p.Node().Connected {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		err := p.Ready(ctx)
		if err == nil {
			continue
		}
		if ctx.Err() == nil && ErrorOf(err).Code == Unauthorized {
			refusal := *ErrorOf(err)
			refusal.To = label
			if p.Node().Renewable {
				refusal.Reason = "token-refused"
			}
			return &refusal
		}
		if running := Sleep(ctx, p, loginCheckDelay); !running {
			break
		}
	}
	return nil
}
