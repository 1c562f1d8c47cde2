//go:build linux || darwin

package stubs

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the unsent bytes in the kernel's socket buffer. Without a limit, the kernel buffers megabytes on a
// slow link, which delay probes and do not count towards the high-water mark.
const maxUnsent = 128 << 10

// limitUnsent sets TCP_NOTSENT_LOWAT to maxUnsent. It ignores a failure, because the socket works without the option.
func limitUnsent(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent); err != nil {
			return
		}
	})
}
