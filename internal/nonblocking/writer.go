package nonblocking

import (
	"net"
	"syscall"
)

// A Writer writes as many bytes as the operating system accepts without blocking. Its owner must ensure that nothing
// else writes to the connection at the same time.
type Writer struct {
	memory  tryWriter // if set, used instead of the other fields
	raw     syscall.RawConn
	call    func(fd uintptr) // made once, so that Write allocates nothing
	data    []byte
	written int
}

// A tryWriter is an in-memory connection that has its own non-blocking write.
type tryWriter interface{ TryWrite([]byte) int }

// New returns a Writer for conn. It returns nil unless conn is an in-memory connection, or a plain TCP connection on a
// supported system.
func New(conn net.Conn) *Writer {
	if memory, ok := conn.(tryWriter); ok {
		return &Writer{memory: memory}
	}
	raw := rawConn(conn)
	if raw == nil {
		return nil
	}
	w := &Writer{raw: raw}
	w.call = func(fd uintptr) { w.written, _ = write(fd, w.data) }
	return w
}

func rawConn(conn net.Conn) syscall.RawConn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || !supported {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// Write returns the number of bytes that were written. After an error it returns 0; the caller's ordinary write of the
// remaining bytes then reports the error.
func (w *Writer) Write(data []byte) int {
	if w.memory != nil {
		return w.memory.TryWrite(data)
	}
	w.data = data
	w.written = 0
	_ = w.raw.Control(w.call)
	w.data = nil
	return max(w.written, 0)
}
