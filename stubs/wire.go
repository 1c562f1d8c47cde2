package stubs

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// writeLimit is the deadline for one write to the TCP connection. It ends a connection whose node still writes but has
// stopped reading.
const writeLimit = 35 * time.Second

// corkSize is the most bytes that a corked wire buffers.
const corkSize = 64 << 10

// wire is the TCP connection below a WebSocket. It reports each read to the watchdog, so that a partly received message
// on a slow link shows that the socket works. While corked, a wire buffers small writes, so that a batch of messages
// costs one system call.
type wire struct {
	net.Conn
	in       io.Reader // reads from Conn
	watchdog atomic.Pointer[watchdog]
	now      *nonblocking.Writer // nil if Conn does not support non-blocking writes

	mu     sync.Mutex // guards the fields below and serializes writes
	corked bool
	held   []byte // bytes buffered while corked
}

func newWire(conn net.Conn) *wire {
	return &wire{Conn: conn, in: nonblocking.NewReader(conn), now: nonblocking.New(conn)}
}

// Read implements net.Conn.
func (w *wire) Read(b []byte) (int, error) {
	if d := w.watchdog.Load(); d != nil {
		d.reading()
		defer d.heard()
	}
	return w.in.Read(b)
}

// Write implements net.Conn. It fails if a write to the connection takes longer than writeLimit.
func (w *wire) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.corked && len(w.held)+len(b) <= corkSize {
		w.held = append(w.held, b...)
		return len(b), nil
	}
	if err := w.flush(); err != nil {
		return 0, err
	}
	return w.write(b)
}

// cork makes Write buffer its data until uncork.
func (w *wire) cork() {
	w.mu.Lock()
	w.corked = true
	w.mu.Unlock()
}

func (w *wire) uncork() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.corked = false
	return w.flush()
}

// tryCork is like cork, but returns false if a write is in progress or non-blocking writes are not supported.
func (w *wire) tryCork() bool {
	if w.now == nil {
		return false
	}
	if !w.mu.TryLock() {
		return false
	}
	defer w.mu.Unlock()
	w.corked = true
	return true
}

// tryUncork writes as much of the buffer as it can without blocking. If it returns false, the wire stays corked and a
// later uncork must flush the rest.
func (w *wire) tryUncork() bool {
	if !w.mu.TryLock() {
		return false
	}
	defer w.mu.Unlock()
	w.held = w.held[:copy(w.held, w.held[w.now.Write(w.held):])]
	w.corked = len(w.held) > 0
	return !w.corked
}

func (w *wire) flush() error {
	if len(w.held) == 0 {
		return nil
	}
	_, err := w.write(w.held)
	w.held = w.held[:0]
	return err
}

func (w *wire) write(b []byte) (int, error) {
	if err := w.Conn.SetWriteDeadline(time.Now().Add(writeLimit)); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}
