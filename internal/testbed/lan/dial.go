//go:build linux

package lan

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Dial connects from this end, which is how its loopback interface is reached. The address is an IP address and a port.
func (e *End) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return within(e, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) })
}

// Listen listens for TCP connections at this end.
func (e *End) Listen(address string) (net.Listener, error) {
	return within(e, func() (net.Listener, error) { return net.Listen("tcp", address) })
}

// within opens a socket in the end's namespace.
func within[Socket any](e *End, open func() (Socket, error)) (Socket, error) {
	type opened struct {
		conn Socket
		err  error
	}
	done := make(chan opened, 1)
	go func() {
		// A socket belongs for ever to the namespace of the thread that makes it. The thread is not unlocked: so it ends with
		// this goroutine, and nobody else gets one that is somewhere else.
		runtime.LockOSThread()
		if err := e.enter(); err != nil {
			done <- opened{err: err}
			return
		}
		conn, err := open()
		done <- opened{conn, err}
	}()
	d := <-done
	return d.conn, d.err
}

// enter moves this thread to the end's namespace.
func (e *End) enter() error {
	namespace, err := os.Open("/run/netns/" + e.Name)
	if err != nil {
		return fmt.Errorf("lan: %w", err)
	}
	defer namespace.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("lan: enter %s: %w", e.Name, err)
	}
	return nil
}
