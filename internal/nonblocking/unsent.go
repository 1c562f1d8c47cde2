package nonblocking

import (
	"net"
	"syscall"
)

// LimitUnsentOn applies LimitUnsent to the socket under conn, if there is one. A write timeout then sees the progress
// of a slow link.
func LimitUnsentOn(conn net.Conn) {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secure.NetConn()
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = LimitUnsent("", "", raw) // fails only if the socket is closed
	}
}
