//go:build linux || darwin

package nonblocking

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the unsent bytes in the kernel's socket buffer. Without a limit, the kernel buffers megabytes on a
// slow link, which delay probes, and it wakes a blocked writer only when a third of them have left.
const maxUnsent = 128 << 10

// LimitUnsent sets TCP_NOTSENT_LOWAT to maxUnsent. It fits net.Dialer.Control, and ignores a failure, because the
// socket works without the option.
func LimitUnsent(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent); err != nil {
			return
		}
	})
}
