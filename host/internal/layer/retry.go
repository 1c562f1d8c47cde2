package layer

import (
	"context"
	"time"
)

// DefaultTimeout bounds a call whose context has no deadline.
const DefaultTimeout = 30 * time.Second

// Sleep reports whether delay passed before ctx ended or the runtime stopped.
func Sleep(ctx context.Context, p Port, delay time.Duration) bool {
	passed := make(chan struct{})
	defer p.After(delay, func() { close(passed) })()
	select {
	case <-passed:
		return ctx.Err() == nil
	case <-ctx.Done():
	case <-p.Context().Done():
	}
	return false
}

// Retry repeats attempt until it succeeds. pause receives each error and the number of tries so far, and returns how
// long to wait, or 0 if the error is final. Retry returns the last error if that is final, ctx ends or the runtime
// stops.
func Retry(ctx context.Context, p Port, attempt func() error, pause func(e *Error, tries int) time.Duration) error {
	for tries := 1; ; tries++ {
		err := attempt()
		if err == nil {
			return nil
		}
		delay := pause(ErrorOf(err), tries)
		if delay == 0 {
			return err
		}
		slept := Sleep(ctx, p, delay)
		if !slept {
			return err
		}
	}
}

// WithFreshLogin runs attempt and, if that is forbidden, repeats it once with a fresh token, which may carry a newly
// granted permission. Do not use it for sends, because later sends would overtake the repeated one.
func WithFreshLogin(ctx context.Context, p Port, attempt func() error) error {
	began := p.Now()
	err := attempt()
	if err == nil || ErrorOf(err).Reason != "forbidden" {
		return err
	}
	renewed := p.RenewLogin(ctx, began)
	if renewed {
		return attempt()
	}
	return err
}
