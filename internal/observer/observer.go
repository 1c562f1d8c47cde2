// Package observer lets the command watch a room or a topic without affecting it. Package host has no public option for
// that.
package observer

import "context"

type key struct{}

// With returns a context with which Join asks to be read-only, whatever the user's permissions, and Subscribe asks for
// a subscription that publishers do not notice.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Wanted reports whether ctx comes from With.
func Wanted(ctx context.Context) bool { return ctx.Value(key{}) != nil }
