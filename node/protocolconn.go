package node

import (
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// A protocolConn adapts a WebSocket to a net.Conn, for protocols that were designed for TCP. It reads text and binary
// messages as one byte stream. For a text protocol it writes valid UTF-8 as text messages, because some clients accept
// nothing else.
type protocolConn struct {
	net.Conn // pipe that carries the incoming bytes and provides read deadlines
	socket   *websocket.Conn
	tcp      *corkedConn // the connection under socket
	writing  atomic.Bool // a write is in progress, and may be blocked on the client
	remote   remoteAddr
	text     bool                      // the protocol is text-based, like STOMP
	deadline atomic.Pointer[time.Time] // the write deadline
}

// A remoteAddr is a client's network address, from http.Request.RemoteAddr.
type remoteAddr string

func (remoteAddr) Network() string  { return "websocket" }
func (o remoteAddr) String() string { return string(o) }

// protocolOf returns the protocol in a path such as /ws/v12.stomp, for clients that cannot set a subprotocol.
func protocolOf(r *http.Request) string {
	name, _ := strings.CutPrefix(r.URL.Path, "/ws/")
	return name
}

// serveProtocol runs a handler from Config.Protocols on a socket, and returns when the socket has ended.
func (t *socketTable) serveProtocol(socket *websocket.Conn, tcp *corkedConn, r *http.Request, protocol string) {
	socket.SetReadLimit(-1) // the protocol's handler enforces its own limits
	nonblocking.LimitUnsentOn(tcp.Conn)
	incoming, in := net.Pipe()
	binary := strings.HasPrefix(protocol, "mqtt") || protocol == "amqp"
	s := &protocolConn{Conn: incoming, socket: socket, tcp: tcp, remote: remoteAddr(r.RemoteAddr), text: !binary}
	if !t.add(s) {
		socket.Close(websocket.StatusTryAgainLater, reasonFull)
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer in.Close()
		for {
			_, message, err := socket.Reader(context.Background())
			if err != nil {
				return
			}
			if _, err := io.Copy(in, message); err != nil {
				return
			}
		}
	}()
	t.node.config.Protocols[protocol](s)
	<-done
	t.remove(s)
}

// writeChunk is the number of bytes to which one write timeout applies. The timeout restarts for each chunk of a larger
// message.
const writeChunk = 64 << 10

// WriteEach implements writer.Framed. A text protocol gets one WebSocket message per item, because some STOMP clients
// parse only the first frame of a message. A binary protocol gets all items in one message.
func (s *protocolConn) WriteEach(b []byte, ends []int, limit time.Duration) error {
	s.writing.Store(true)
	defer s.writing.Store(false)
	s.tcp.out.Cork()
	if !s.text {
		ends = []int{len(b)}
	}
	start := 0
	for _, end := range ends {
		if end == start {
			continue
		}
		if err := s.write(limit, b[start:end]); err != nil {
			return err
		}
		start = end
	}
	return s.tcp.out.Uncork()
}

// WriteMessage implements writer.Gathering: it writes the parts as one message, without joining them.
func (s *protocolConn) WriteMessage(parts [][]byte, limit time.Duration) error {
	s.writing.Store(true)
	defer s.writing.Store(false)
	s.tcp.out.Cork()
	if err := s.write(limit, parts...); err != nil {
		return err
	}
	return s.tcp.out.Uncork()
}

// write writes the parts as one WebSocket message. limit is the timeout for each writeChunk.
func (s *protocolConn) write(limit time.Duration, parts ...[]byte) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = os.ErrDeadlineExceeded
		}
	}()
	late := time.AfterFunc(limit, cancel)
	defer late.Stop()
	kind := websocket.MessageBinary
	if s.text && !slices.ContainsFunc(parts, func(b []byte) bool { return !utf8.Valid(b) }) {
		kind = websocket.MessageText
	}
	if len(parts) == 1 && len(parts[0]) <= writeChunk {
		return s.socket.Write(ctx, kind, parts[0])
	}
	message, err := s.socket.Writer(ctx, kind)
	if err != nil {
		return err
	}
	for _, b := range parts {
		for rest := range slices.Chunk(b, writeChunk) {
			late.Reset(limit)
			if _, err := message.Write(rest); err != nil {
				return err
			}
		}
	}
	late.Reset(limit)
	return message.Close()
}

// Write implements net.Conn. It writes b as one WebSocket message.
func (s *protocolConn) Write(b []byte) (int, error) {
	limit := time.Duration(math.MaxInt64)
	if t := s.deadline.Load(); t != nil && !t.IsZero() {
		limit = time.Until(*t)
	}
	if err := s.WriteEach(b, []int{len(b)}, limit); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Close implements net.Conn. If a write is in progress, Close skips the closing handshake, because a client that does
// not read would not receive the close frame either.
func (s *protocolConn) Close() error {
	s.Conn.Close()
	if s.writing.Load() {
		s.tcp.Close()
	}
	return s.socket.Close(websocket.StatusNormalClosure, "")
}

// goAway closes the socket on a new goroutine, so that a shutdown waits for all clients' close frames in parallel.
func (s *protocolConn) goAway() {
	go func() {
		s.socket.Close(closeGoingAway, reasonShutdown)
		s.Conn.Close()
	}()
}

// SetWriteDeadline implements net.Conn.
func (s *protocolConn) SetWriteDeadline(t time.Time) error {
	s.deadline.Store(&t)
	return nil
}

// SetDeadline implements net.Conn.
func (s *protocolConn) SetDeadline(t time.Time) error {
	s.deadline.Store(&t)
	return s.SetReadDeadline(t)
}

// RemoteAddr implements net.Conn.
func (s *protocolConn) RemoteAddr() net.Addr { return s.remote }
