package node

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// A corkedConn buffers the writes between cork and uncork, like TCP_CORK, to save system calls. Close can be called at
// any time, even while the WebSocket on top of the connection is blocked.
type corkedConn struct {
	net.Conn
	limit time.Duration // timeout of each write
	in    io.Reader     // reads from Conn
	ahead readAhead
	now   *nonblocking.Writer // nil if Conn has no non-blocking writes, as with TLS
	// onRead, unless it is nil, is told the size of each read from Conn. It is set before the first read.
	onRead func(size int)

	mu      sync.Mutex
	corked  bool
	closing bool        // the WebSocket may have written its close frame
	waiting *buffer     // data buffered since cork
	pieces  net.Buffers // reused by flushWith
}

const (
	maxCorked   = 64 << 10 // most bytes that are buffered before a flush
	minUncopied = 16 << 10 // writes of at least this size bypass the buffer
	framing     = 512      // size of the read and write buffers that a WebSocket keeps
)

// A corkingHijacker is a ResponseWriter whose Hijack wraps the connection in a corkedConn.
type corkingHijacker struct {
	http.ResponseWriter
	limit time.Duration
	tcp   *corkedConn
}

// Hijack implements http.Hijacker.
func (u *corkingHijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(u.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	u.tcp = &corkedConn{Conn: conn, limit: u.limit, in: nonblocking.NewReader(conn), now: nonblocking.New(conn)}
	early, _ := buffers.Peek(buffers.Reader.Buffered())
	u.tcp.ahead.unread = append([]byte(nil), early...)
	reader := bufio.NewReaderSize(u.tcp, framing)
	writer := bufio.NewWriterSize(u.tcp, framing)
	return u.tcp, bufio.NewReadWriter(reader, writer), nil
}

// Read implements net.Conn.
func (o *corkedConn) Read(b []byte) (int, error) {
	buffered := len(o.ahead.unread) > 0
	n, err := o.ahead.read(o.in, b)
	if !buffered && n > 0 && o.onRead != nil {
		o.onRead(n + len(o.ahead.unread))
	}
	return n, err
}

// Close implements net.Conn. It skips the TLS close alert, which would block on a client that does not read.
func (o *corkedConn) Close() error {
	if secure, ok := o.Conn.(*tls.Conn); ok {
		return secure.NetConn().Close()
	}
	return o.Conn.Close()
}

// Write implements net.Conn.
func (o *corkedConn) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closing = o.closing || resemblesCloseFrame(b)
	return o.put(b)
}

// put writes or buffers b. mu is held.
func (o *corkedConn) put(b []byte) (int, error) {
	if !o.corked {
		return o.write(b)
	}
	if len(b) >= minUncopied {
		if err := o.flushWith(b); err != nil {
			return 0, err
		}
		return len(b), nil
	}
	if len(o.waiting.data())+len(b) > maxCorked {
		if err := o.flush(); err != nil {
			return 0, err
		}
	}
	o.hold(b)
	return len(b), nil
}

// hold adds b to the buffered data, which must then have at most maxCorked bytes.
func (o *corkedConn) hold(b []byte) {
	if need := len(o.waiting.data()) + len(b); o.waiting == nil || need > cap(o.waiting.bytes) {
		o.waiting = o.waiting.grow(min(4*need, maxCorked))
	}
	o.waiting.bytes = append(o.waiting.bytes, b...)
}

// Values in the header of a WebSocket frame (RFC 6455, section 5.2).
const (
	finalBit       = 0x80
	continuation   = 0
	finalBinary    = 0x82
	finalClose     = 0x88
	maxShortLength = 125
	hasLength16    = 126
)

// resemblesCloseFrame is true for every close frame, because the WebSocket writes a control frame in one piece. It can
// also be true for a piece of a message.
func resemblesCloseFrame(b []byte) bool {
	return len(b) >= 2 && b[0] == finalClose && len(b) == 2+int(b[1])
}

// holdBinary buffers a small binary message as a frame. That bypasses the WebSocket's locks, which take a tenth of a
// room's CPU time for each copy. The caller must be the only writer of messages. holdBinary reports false if the
// message has to go through the WebSocket, which refuses it after a close frame.
func (o *corkedConn) holdBinary(message []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	size := len(message)
	if !o.corked || o.closing || size >= minUncopied || len(o.waiting.data())+maxWebSocket+size > maxCorked {
		return false
	}
	var header [4]byte
	o.hold(appendFrameHeader(header[:0], finalBinary, size))
	o.hold(message)
	return true
}

// appendFrameHeader appends the header of a frame with a payload below 64 KiB.
func appendFrameHeader(b []byte, first byte, size int) []byte {
	if size <= maxShortLength {
		return append(b, first, byte(size))
	}
	return append(b, first, hasLength16, byte(size>>8), byte(size))
}

// writeFrame writes a frame that the WebSocket has no call for. The caller must be the only writer of messages.
func (o *corkedConn) writeFrame(first byte, payload []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, err := o.put(appendFrameHeader(nil, first, len(payload)))
	if err == nil && len(payload) > 0 {
		_, err = o.put(payload)
	}
	return err
}

// fragmentSize is what the slowest link moves in about four seconds, well within Limits.PingLimit.
const fragmentSize = 32 << 10

// writeFragments writes a large message in fragments, with a ping after each. The write timeout then applies to each
// fragment, and the pongs show that a slow client is reading.
func (o *corkedConn) writeFragments(opcode byte, payload []byte) error {
	for len(payload) > fragmentSize {
		if err := o.writeFrame(opcode, payload[:fragmentSize]); err != nil {
			return err
		}
		if err := o.writeFrame(finalBit|byte(messagePing), nil); err != nil {
			return err
		}
		opcode = continuation
		payload = payload[fragmentSize:]
	}
	return o.writeFrame(finalBit|opcode, payload)
}

func (o *corkedConn) write(b []byte) (int, error) {
	if err := o.SetWriteDeadline(time.Now().Add(o.limit)); err != nil {
		return 0, err
	}
	return o.Conn.Write(b)
}

func (o *corkedConn) flush() error {
	if len(o.waiting.data()) == 0 {
		return nil
	}
	_, err := o.write(o.waiting.bytes)
	o.waiting.bytes = o.waiting.bytes[:0]
	return err
}

// flushWith writes the buffered data and then b, in one system call if the connection supports writev.
func (o *corkedConn) flushWith(b []byte) error {
	if len(o.waiting.data()) == 0 {
		_, err := o.write(b)
		return err
	}
	if err := o.SetWriteDeadline(time.Now().Add(o.limit)); err != nil {
		return err
	}
	o.pieces = append(o.pieces[:0], o.waiting.bytes, b)
	left := o.pieces
	_, err := left.WriteTo(o.Conn)
	clear(o.pieces)
	o.waiting.bytes = o.waiting.bytes[:0]
	return err
}

func (o *corkedConn) cork() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.corked = true
}

func (o *corkedConn) uncork() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.corked = false
	err := o.flush()
	o.waiting.release()
	o.waiting = nil
	return err
}

// drained reports whether the latest read from Conn returned at most size bytes, and all of them have been consumed.
func (o *corkedConn) drained(size int) bool { return o.ahead.ends(size) }

// backlogged reports whether the latest read from Conn returned at least readAheadSize bytes, which suggests that more
// input is waiting.
func (o *corkedConn) backlogged() bool { return o.ahead.last.Load() >= readAheadSize }

// canTry reports whether the connection supports the non-blocking write that tryUncork needs.
func (o *corkedConn) canTry() bool { return o.now != nil }

// tryCork is like cork, but reports false instead of waiting for a write in progress.
func (o *corkedConn) tryCork() bool {
	if !o.mu.TryLock() {
		return false
	}
	defer o.mu.Unlock()
	o.corked = true
	return true
}

// tryUncork is like uncork, but never blocks. If it reports false, the caller must call uncork to write the rest.
func (o *corkedConn) tryUncork() bool {
	if !o.mu.TryLock() {
		return false
	}
	defer o.mu.Unlock()
	if data := o.waiting.data(); len(data) > 0 {
		n := o.now.Write(data)
		if n < len(data) {
			o.waiting.bytes = data[:copy(data, data[n:])]
			return false
		}
	}
	o.waiting.release()
	o.corked = false
	o.waiting = nil
	return true
}

const readAheadSize = 16 << 10

// readAhead saves system calls during a burst without giving every idle socket a large read buffer. It borrows one
// after a read that filled the WebSocket's own small buffer, and returns it when the burst is over.
type readAhead struct {
	buffer *buffer
	unread []byte
	burst  bool

	// last is the size of the latest read from the source, and left is the part of it that has not been consumed. They
	// are atomic because the closing handshake can read on another goroutine than the one that checks them.
	last, left atomic.Int32
}

// ends reports whether the latest read from the source returned at most size bytes, and all of them have been consumed.
func (r *readAhead) ends(size int) bool { return int(r.last.Load()) <= size && r.left.Load() == 0 }

func (r *readAhead) read(source io.Reader, b []byte) (int, error) {
	if len(r.unread) == 0 {
		if !r.burst || len(b) >= readAheadSize {
			n, err := source.Read(b)
			r.last.Store(int32(n))
			r.burst = n == framing && len(b) == framing
			return n, err
		}
		r.buffer = borrow(readAheadSize)
		n, err := source.Read(r.buffer.bytes[:readAheadSize])
		if n == 0 {
			return 0, err
		}
		r.last.Store(int32(n))
		// the next read returns any error again
		r.unread = r.buffer.bytes[:n]
		r.burst = n == readAheadSize
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	r.left.Store(int32(len(r.unread)))
	if len(r.unread) == 0 {
		r.buffer.release()
		r.buffer = nil
		r.unread = nil
	}
	return n, nil
}
