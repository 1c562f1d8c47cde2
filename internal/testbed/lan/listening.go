//go:build linux

package lan

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
)

// Listening waits until somebody listens at an address.
func Listening(ctx context.Context, address string) error {
	return ListeningWithin(ctx, address, 15*time.Second)
}

// ListeningWithin is Listening for a server that may take longer to start.
func ListeningWithin(ctx context.Context, address string, limit time.Duration) error {
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	for {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			return c.Close()
		}
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("nobody listens at %s: %w", address, err)
		}
	}
}
