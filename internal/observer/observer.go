// Package observer lets the command join a room as a read-only member, for which package host has no public option.
package observer

import "context"

type key struct{}

// With returns a context for host.Runtime.Join that asks to be read-only, whatever the user's permissions.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Wanted reports whether ctx comes from With.
func Wanted(ctx context.Context) bool { return ctx.Value(key{}) != nil }
