package stubs

import (
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/nonblocking"
)

// writeLimit is the deadline for one write to the TCP connection. It ends a connection whose node still writes but has
// stopped reading.
const writeLimit = 35 * time.Second

// wire is the TCP connection below a WebSocket. It reports each read to the watchdog, so that a partly received message
// on a slow link shows that the socket works.
type wire struct {
	net.Conn
	in       io.Reader // reads from Conn
	watchdog atomic.Pointer[watchdog]
	out      *netwrite.Batcher
	detached atomic.Bool
}

func newWire(conn net.Conn) *wire {
	return &wire{Conn: conn, in: nonblocking.NewReader(conn), out: netwrite.NewBatcher(conn, writeLimit)}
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
	if w.detached.Load() {
		return 0, net.ErrClosed
	}
	w.out.Lock()
	defer w.out.Unlock()
	return w.out.Put(b)
}

// Close implements net.Conn. After detach, it leaves the connection open.
func (w *wire) Close() error {
	if w.detached.Load() {
		return nil
	}
	return w.Conn.Close()
}

// detach ends all reads and writes without telling the node, and returns the connection for the caller to close.
func (w *wire) detach() io.Closer {
	w.detached.Store(true)
	if err := w.Conn.SetDeadline(time.Unix(1, 0)); err != nil {
		w.Conn.Close()
	}
	return w.Conn
}
