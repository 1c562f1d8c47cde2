package node

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/nonblocking"
)

// A corkedConn is the TCP connection below a WebSocket, with batched reads and writes. Close can be called at
// any time, even while the WebSocket on top of the connection is blocked.
//
// Pings, fragments and small binary messages are written past coder/websocket, and a close frame is recognized by its
// bytes. Before upgrading that library, verify that it still writes each control frame with one call, keeps no buffered
// bytes after a message, and passes unsolicited pongs to OnPongReceived.
type corkedConn struct {
	net.Conn
	in    io.Reader // reads from Conn
	ahead readAhead
	// onRead, unless it is nil, is told the size of each read from Conn. It is set before the first read.
	onRead func(size int)

	out     *netwrite.Batcher
	closing bool // the WebSocket may have written its close frame; guarded by out
}

const framing = 512 // size of the read and write buffers that a WebSocket keeps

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
	u.tcp = &corkedConn{Conn: conn, in: nonblocking.NewReader(conn), out: netwrite.NewBatcher(conn, u.limit)}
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
	o.out.Lock()
	defer o.out.Unlock()
	o.closing = o.closing || resemblesCloseFrame(b)
	return o.out.Put(b)
}

// Values in the header of a WebSocket frame (RFC 6455, section 5.2).
const (
	finalBit       = 0x80
	continuation   = 0
	finalClose     = 0x88
	maxShortLength = 125
	hasLength16    = 126
)

// resemblesCloseFrame is true for every close frame, because the WebSocket writes a control frame in one piece. It can
// also be true for a piece of a message.
func resemblesCloseFrame(b []byte) bool {
	return len(b) >= 2 && b[0] == finalClose && len(b) == 2+int(b[1])
}

// holdMessage buffers a small message as a frame. That bypasses the WebSocket's locks, which take a tenth of a room's
// CPU time for each copy. The caller must be the only writer of messages. holdMessage reports false if the message has
// to go through the WebSocket, which refuses it after a close frame.
func (o *corkedConn) holdMessage(opcode byte, message []byte) bool {
	o.out.Lock()
	defer o.out.Unlock()
	size := len(message)
	if o.closing || !o.out.Fits(netwrite.MaxHeader+size) {
		return false
	}
	var header [4]byte
	o.out.Hold(appendFrameHeader(header[:0], finalBit|opcode, size))
	o.out.Hold(message)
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
	o.out.Lock()
	defer o.out.Unlock()
	_, err := o.out.Put(appendFrameHeader(nil, first, len(payload)))
	if err == nil && len(payload) > 0 {
		_, err = o.out.Put(payload)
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

// drained reports whether the latest read from Conn returned at most size bytes, and all of them have been consumed.
func (o *corkedConn) drained(size int) bool { return o.ahead.ends(size) }

// backlogged reports whether the latest read from Conn returned at least readAheadSize bytes, which suggests that more
// input is waiting.
func (o *corkedConn) backlogged() bool { return o.ahead.last.Load() >= readAheadSize }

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
