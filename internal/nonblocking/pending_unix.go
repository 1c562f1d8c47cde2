//go:build unix

package nonblocking

import (
	"net"
	"syscall"
)

// Pending reports whether conn has unread bytes. It may be called while a Read is blocked. It always reports false
// unless conn is a plain TCP connection.
func Pending(conn net.Conn) bool {
	n := 0
	if raw := rawConn(conn); raw != nil {
		_ = raw.Control(func(fd uintptr) { n, _, _ = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) })
	}
	return n > 0
}
