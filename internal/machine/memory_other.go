//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package machine

import "context"

// withMemory returns ctx unchanged, so instances allocate their memory on the Go heap.
func withMemory(ctx context.Context, _ int) (_ context.Context, free func(), _ error) {
	return ctx, func() {}, nil
}
