package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

const defaultBufferSize = 256 << 10

// A Conn is one end of an in-process connection. Unlike net.Pipe it is buffered, so a write does not wait for the
// reading goroutine, and two readers that answer each other's pings do not deadlock.
type Conn struct{ in, out *byteQueue }

// Pipe returns the two ends of a new connection.
func Pipe() (a, b *Conn) {
	there := newByteQueue()
	back := newByteQueue()
	return &Conn{back, there}, &Conn{there, back}
}

// InProcess marks the connection as one that cannot fail silently, so that the node's own runtime does not replace it
// when a busy node is slow to answer.
func (*Conn) InProcess() {}

func (c *Conn) Read(b []byte) (int, error) {
	q := c.in
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		switch err := q.reader.err(); {
		case err != nil:
			return 0, err
		case q.data.Len() > 0:
			q.writer.ready.Broadcast()
			return q.data.Read(b)
		case q.writer.closed:
			return 0, io.EOF
		}
		q.reader.wait()
	}
}

func (c *Conn) Write(b []byte) (n int, err error) {
	q := c.out
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		if err := q.writer.err(); err != nil {
			return n, err
		}
		added, err := q.add(b[n:])
		n += added
		if n == len(b) || err != nil {
			return n, err
		}
		q.writer.wait()
	}
}

// TryWrite writes as much of b as fits without blocking, and ignores the deadline. See package nonblocking.
func (c *Conn) TryWrite(b []byte) int {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	n, _ := c.out.add(b)
	return n
}

func (c *Conn) Close() error {
	c.in.update(func() { c.in.reader.closed = true })
	c.out.update(func() { c.out.writer.closed = true })
	return nil
}

func (c *Conn) SetDeadline(t time.Time) error {
	c.in.reader.setDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *Conn) SetReadDeadline(t time.Time) error {
	c.in.reader.setDeadline(t)
	return nil
}

func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.out.writer.setDeadline(t)
	return nil
}

func (*Conn) LocalAddr() net.Addr  { return PipeAddr{} }
func (*Conn) RemoteAddr() net.Addr { return PipeAddr{} }

// A PipeAddr is the same address that net.Pipe reports. Limits per IP address do not apply to it.
type PipeAddr struct{}

func (PipeAddr) Network() string { return "pipe" }
func (PipeAddr) String() string  { return "pipe" }

// IsPipe reports whether an address, or its network, is that of a connection within this process.
func IsPipe(address string) bool { return address == PipeAddr{}.String() }

// A byteQueue is one direction of a Conn.
type byteQueue struct {
	mu             sync.Mutex
	data           bytes.Buffer
	limit          int // on the length of data
	reader, writer queueEnd
}

func newByteQueue() *byteQueue {
	q := &byteQueue{limit: defaultBufferSize}
	q.reader.ready.L = &q.mu
	q.writer.ready.L = &q.mu
	return q
}

// add appends as much of b as fits in the buffer. The caller must hold q.mu.
func (q *byteQueue) add(b []byte) (int, error) {
	if q.reader.closed || q.writer.closed {
		return 0, io.ErrClosedPipe
	}
	q.reader.ready.Broadcast()
	free := max(0, q.limit-q.data.Len())
	return q.data.Write(b[:min(len(b), free)])
}

func (q *byteQueue) update(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
	q.reader.ready.Broadcast()
	q.writer.ready.Broadcast()
}

// A queueEnd is the reading or the writing end of a byteQueue. The queue's mu guards it.
type queueEnd struct {
	ready    sync.Cond
	deadline time.Time
	closed   bool
}

func (e *queueEnd) err() error {
	switch {
	case e.closed:
		return io.ErrClosedPipe
	case !e.deadline.IsZero() && time.Until(e.deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait blocks until the queue changes or the deadline passes. The caller must hold the queue's mu. The timer is created
// here so that calls that do not block need none.
func (e *queueEnd) wait() {
	if !e.deadline.IsZero() {
		defer time.AfterFunc(time.Until(e.deadline), func() {
			e.ready.L.Lock()
			defer e.ready.L.Unlock()
			e.ready.Broadcast()
		}).Stop()
	}
	e.ready.Wait()
}

func (e *queueEnd) setDeadline(t time.Time) {
	e.ready.L.Lock()
	defer e.ready.L.Unlock()
	e.deadline = t
	e.ready.Broadcast()
}
