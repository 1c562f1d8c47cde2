package stubs

import (
	"io"
	"sync"
	"time"
)

// An abandonedSocket holds the connection that the watchdog has given up, until a login on another has succeeded. If
// the watchdog was wrong, the node then sees no disconnect, and starts no grace period.
type abandonedSocket struct {
	mu     sync.Mutex
	conn   io.Closer
	expiry *time.Timer
}

// keep takes over a connection, for at most one attempt's time.
func (a *abandonedSocket) keep(conn io.Closer) {
	a.close()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conn = conn
	a.expiry = time.AfterFunc(attemptTime, a.close)
}

func (a *abandonedSocket) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.conn != nil {
		a.expiry.Stop()
		a.conn.Close()
		a.conn = nil
	}
}
