package netwrite

import (
	"bytes"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// MinUncopied is the size from which a write bypasses a Batcher's buffer.
const MinUncopied = 16 << 10

// MaxHeader is the largest header of a WebSocket frame. One may share a system call with a payload of partSize.
const MaxHeader = 14

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// A Batcher buffers the writes between Cork and Uncork, like TCP_CORK. It holds no buffer otherwise.
type Batcher struct {
	conn    net.Conn
	timeout time.Duration       // of each write
	now     *nonblocking.Writer // nil if conn has no non-blocking writes, as with TLS

	// Mutex serializes writes. The callers of Put, Fits and Hold lock it, so that they can write pieces in a row.
	sync.Mutex
	held   *bytes.Buffer // nil unless corked
	pieces net.Buffers   // reused by flushWith
}

// NewBatcher returns a Batcher that is not corked.
func NewBatcher(conn net.Conn, timeout time.Duration) *Batcher {
	return &Batcher{conn: conn, timeout: timeout, now: nonblocking.New(conn)}
}

// Fits reports whether Put would buffer so many bytes without a write.
func (w *Batcher) Fits(size int) bool {
	return w.held != nil && size < MinUncopied && w.held.Len()+size <= partSize
}

// Hold buffers bytes that fit.
func (w *Batcher) Hold(b []byte) { w.held.Write(b) }

// Put writes or buffers b.
func (w *Batcher) Put(b []byte) (n int, err error) {
	switch {
	case w.Fits(len(b)):
		w.Hold(b)
	case w.held == nil || w.held.Len() == 0:
		err = InParts(w.conn, b, w.timeout)
	case w.held.Len()+len(b) > partSize+MaxHeader: // too much for one timeout
		err = w.flush()
		if err == nil {
			return w.Put(b)
		}
	default:
		err = w.flushWith(b)
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

func (w *Batcher) flush() error {
	defer w.held.Reset()
	return InParts(w.conn, w.held.Bytes(), w.timeout)
}

// flushWith writes the buffered data and then b, in one system call if the connection supports writev.
func (w *Batcher) flushWith(b []byte) error {
	if err := w.conn.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
		return err
	}
	w.pieces = append(w.pieces[:0], w.held.Bytes(), b)
	left := w.pieces
	_, err := left.WriteTo(w.conn)
	clear(w.pieces)
	w.held.Reset()
	return err
}

// Cork makes Put buffer its data.
func (w *Batcher) Cork() {
	w.Lock()
	defer w.Unlock()
	w.borrow()
}

// Uncork writes the buffered data.
func (w *Batcher) Uncork() error {
	w.Lock()
	defer w.Unlock()
	if w.held == nil {
		return nil
	}
	defer w.release()
	return w.flush()
}

// CanTry reports whether the connection has the non-blocking writes that TryUncork needs.
func (w *Batcher) CanTry() bool { return w.now != nil }

// TryCork is like Cork, but reports false if a write is in progress or CanTry is false.
func (w *Batcher) TryCork() bool {
	if !w.CanTry() {
		return false
	}
	locked := w.TryLock()
	if !locked {
		return false
	}
	defer w.Unlock()
	w.borrow()
	return true
}

// TryUncork is like Uncork, but never blocks. If it reports false, the caller must call Uncork to write the rest.
func (w *Batcher) TryUncork() bool {
	locked := w.TryLock()
	if !locked {
		return false
	}
	defer w.Unlock()
	if w.held == nil {
		return true
	}
	if w.held.Len() > 0 {
		written := w.now.Write(w.held.Bytes())
		w.held.Next(written)
	}
	if w.held.Len() > 0 {
		return false
	}
	w.release()
	return true
}

func (w *Batcher) borrow() {
	if w.held == nil {
		w.held = buffers.Get().(*bytes.Buffer)
	}
}

func (w *Batcher) release() {
	w.held.Reset()
	buffers.Put(w.held)
	w.held = nil
}
