package nonblocking

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// reader reads a TCP connection like its Read method, but uses raw system calls when they are cheaper.
type reader struct {
	conn net.Conn
	raw  syscall.RawConn
	call func(fd uintptr) bool // made once, so that Read allocates nothing
	data []byte
	n    int
	err  error
}

// NewReader returns a reader of conn that uses less CPU time per small message. It returns conn itself unless conn is a
// plain TCP connection on a supported system. Only one goroutine may read at a time.
func NewReader(conn net.Conn) io.Reader {
	raw := rawConn(conn)
	if raw == nil {
		return conn
	}
	r := &reader{conn: conn, raw: raw}
	r.call = func(fd uintptr) (done bool) {
		for r.n, r.err = read(fd, r.data); r.err == syscall.EINTR; {
			r.n, r.err = read(fd, r.data)
		}
		return r.err != syscall.EAGAIN
	}
	return r
}

func (r *reader) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return r.conn.Read(b)
	}
	r.data = b
	err := r.raw.Read(r.call)
	r.data = nil
	switch {
	case err != nil:
		err = errors.Unwrap(err) // drop the OpError whose operation is "raw-read"
	case r.err != nil:
		err = os.NewSyscallError("read", r.err)
	case r.n == 0:
		return 0, io.EOF
	default:
		return r.n, nil
	}
	return 0, &net.OpError{Op: "read", Net: "tcp", Source: r.conn.LocalAddr(), Addr: r.conn.RemoteAddr(), Err: err}
}
