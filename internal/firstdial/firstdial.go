package firstdial

import (
	"context"
	"time"
)

type limitKey struct{}

// WithLimit returns a context for host.Connect that limits its first attempt to connect.
func WithLimit(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// Context returns the context for that attempt.
func Context(ctx context.Context) (context.Context, context.CancelFunc) {
	if limit, ok := ctx.Value(limitKey{}).(time.Duration); ok {
		return context.WithTimeout(ctx, limit)
	}
	return ctx, func() {}
}
