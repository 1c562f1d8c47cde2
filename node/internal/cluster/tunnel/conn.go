package tunnel

import (
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

const forever = time.Duration(math.MaxInt64)

// A conn presents a stream to the queue owner's protocol servers as a net.Conn.
type conn struct {
	net.Conn // a pipe that carries the input, and provides the read deadline
	stream   *stream
	remote   remoteAddr
	deadline atomic.Pointer[time.Time] // for writes
	writing  sync.Mutex
}

type remoteAddr string

func (remoteAddr) Network() string  { return "tunnel" }
func (a remoteAddr) String() string { return string(a) }

func newConn(s *stream, r request) net.Conn {
	input, feed := net.Pipe()
	go func() {
		defer closePipe(input, feed)
		for b, ok := s.read(); ok; b, ok = s.read() {
			if _, err := feed.Write(b.bytes); err != nil {
				return
			}
		}
	}()
	c := &conn{Conn: input, stream: s, remote: remoteAddr(r.Remote)}
	if r.Framed {
		return framedConn{c}
	}
	return c
}

// closePipe closes one end of a pipe. The timer of a read deadline would keep the pipe in memory until it is due, and
// cannot be stopped once either end is closed.
func closePipe(input, end net.Conn) error {
	_ = input.SetReadDeadline(time.Time{}) // fails if the pipe is closed already
	return end.Close()
}

func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) Write(b []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.stream.write(b, kindData, func() time.Duration {
		if t := c.deadline.Load(); t != nil && !t.IsZero() {
			return time.Until(*t)
		}
		return forever
	})
}

func (c *conn) Close() error {
	c.stream.close()
	return closePipe(c.Conn, c.Conn)
}

// SetReadDeadline succeeds after the client's last byte, as on a socket and unlike on a pipe.
func (c *conn) SetReadDeadline(t time.Time) error {
	if err := c.Conn.SetReadDeadline(t); c.stream.ctx.Err() != nil {
		return err
	}
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.deadline.Store(&t)
	nonblocking.Signal(c.stream.credited) // a blocked write looks at its deadline again
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// A framedConn is a conn for a WebSocket client, whose message boundaries are kept.
type framedConn struct{ *conn }

// WriteEach implements writer.Framed.
func (c framedConn) WriteEach(b []byte, ends []int, limit time.Duration) error {
	start := 0
	for _, end := range ends {
		if err := c.WriteMessage([][]byte{b[start:end]}, limit); err != nil {
			return err
		}
		start = end
	}
	return nil
}

// WriteMessage implements writer.Gathering.
func (c framedConn) WriteMessage(parts [][]byte, limit time.Duration) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	for len(parts) > 0 && len(parts[len(parts)-1]) == 0 {
		parts = parts[:len(parts)-1]
	}
	for i, part := range parts {
		kind := kindPart
		if i == len(parts)-1 {
			kind = kindData
		}
		if _, err := c.stream.write(part, kind, func() time.Duration { return limit }); err != nil {
			return err
		}
	}
	return nil
}
