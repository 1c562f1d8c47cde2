package inbound

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/audit"
)

const (
	// LoginTimeout is how long a new connection has to log in.
	LoginTimeout = 30 * time.Second
	// readGrace lets input that is already in flight, perhaps a DISCONNECT, arrive after Stop.
	readGrace = 100 * time.Millisecond
	// closeTimeout is how long a client whose login has ended has to read the reason.
	closeTimeout = 3 * time.Second
)

// Reader reads from a client and owns the connection's read deadline. Each Read restarts the idle timeout.
type Reader struct {
	conn  net.Conn
	cause atomic.Pointer[error]
	login atomic.Pointer[auth.Login] // from Admit until a timeout is reported

	mu       sync.Mutex
	deadline time.Time     // for the login, or after Stop; overrides idle
	idle     time.Duration // 0: no timeout
}

// NewReader returns a Reader whose reads fail after LoginTimeout, unless Admit is called first.
func NewReader(conn net.Conn) *Reader {
	return &Reader{conn: conn, deadline: time.Now().Add(LoginTimeout)}
}

// Admit replaces the login deadline by an idle timeout, and stops the Reader when the login expires or is revoked.
func (r *Reader) Admit(login *auth.Login, idle time.Duration) {
	r.mu.Lock()
	r.deadline = time.Time{}
	r.idle = idle
	r.mu.Unlock()
	r.login.Store(login)
	login.OnEnd(r.Stop)
}

// Read implements io.Reader. From readGrace after Stop, it fails with Stop's cause.
func (r *Reader) Read(b []byte) (int, error) {
	_ = r.renewDeadline() // on a closed connection the read fails too
	n, err := r.conn.Read(b)
	if cause := r.Cause(); cause != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		err = cause
	}
	r.reportTimeout(err, audit.RemovedLost)
	return n, err
}

// WriteFailed takes the error with which writing to the client has ended.
func (r *Reader) WriteFailed(err error) { r.reportTimeout(err, audit.RemovedSlow) }

func (r *Reader) reportTimeout(err error, reason string) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.login.Swap(nil).ReportRemoval("", reason)
	}
}

func (r *Reader) renewDeadline() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deadline.IsZero() && r.idle > 0 {
		return r.conn.SetReadDeadline(time.Now().Add(r.idle))
	}
	return r.conn.SetReadDeadline(r.deadline)
}

// Stop makes reads fail with cause, so that the connection's own goroutine can tell the client. It closes the
// connection after closeTimeout. Only the first call has an effect.
func (r *Reader) Stop(cause error) { r.StopWithin(cause, closeTimeout) }

// StopWithin is Stop with another time until the connection is closed.
func (r *Reader) StopWithin(cause error, timeout time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause.CompareAndSwap(nil, &cause) {
		r.deadline = time.Now().Add(readGrace)
		_ = r.conn.SetReadDeadline(r.deadline) // fails only if the connection is closed already
		time.AfterFunc(timeout, func() { r.conn.Close() })
	}
}

// Cause returns the argument of Stop, or nil.
func (r *Reader) Cause() error {
	if cause := r.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Denied returns the cause if the login has expired or was revoked. Buffered input must then not be acted on.
func (r *Reader) Denied() error {
	if cause := r.Cause(); cause != nil && errors.Is(cause, auth.ErrDenied) {
		return cause
	}
	return nil
}
