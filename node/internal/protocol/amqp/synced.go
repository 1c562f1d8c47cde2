package amqp

import (
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// maxUnsynced limits the bytes of a connection's output that can wait for the journal to sync.
const maxUnsynced = 1 << 20

// A syncedConn holds each write back until the journal has stored the changes before it, so that the client sees no
// outcome or message that a crash could undo. Many writes can wait for one sync.
type syncedConn struct {
	net.Conn
	journal *journal.Journal
	budget  *budget.Budget

	mu      sync.Mutex
	written sync.Cond
	waiting fifo[unsyncedWrite] // including the one being written
	size    int
	err     error
}

type unsyncedWrite struct {
	horizon uint64
	data    *[]byte
}

func newSyncedConn(conn net.Conn, j *journal.Journal, b *budget.Budget) *syncedConn {
	c := &syncedConn{Conn: conn, journal: j, budget: b}
	c.written.L = &c.mu
	return c
}

// SetWriteDeadline does nothing, because send sets a deadline for each write to the underlying connection.
func (*syncedConn) SetWriteDeadline(time.Time) error { return nil }

func (c *syncedConn) Write(b []byte) (int, error) {
	w := unsyncedWrite{c.journal.Horizon(), buffers.Get().(*[]byte)}
	*w.data = append(*w.data, b...)
	size := cap(*w.data)
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.size > 0 && (c.size+size > maxUnsynced || c.budget.UsedBy(budget.Buffers) > c.budget.Limit()/8) {
		c.written.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.budget.Charge(budget.Buffers, size)
	c.size += size
	c.waiting.push(w)
	if c.waiting.len() == 1 {
		go c.drain()
	}
	return len(b), nil
}

func (c *syncedConn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.waiting.len() > 0 {
		horizon := c.waiting.first().horizon
		data := c.waiting.first().data
		if c.err == nil {
			c.mu.Unlock()
			err := c.send(horizon, *data)
			c.mu.Lock()
			c.err = err
		}
		c.waiting.pop()
		c.size -= cap(*data)
		c.budget.Release(budget.Buffers, cap(*data))
		recycle(data)
		c.written.Broadcast()
	}
}

func (c *syncedConn) send(horizon uint64, data []byte) error {
	err := c.journal.Wait(horizon)
	if err == nil {
		err = write(c.Conn, data)
	}
	if err != nil {
		c.Conn.Close()
	}
	return err
}

// flush waits until everything is written, or has failed.
func (c *syncedConn) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.waiting.len() > 0 {
		c.written.Wait()
	}
}
