package layer

import (
	"context"
	"errors"
	"fmt"
)

// A Code is a value of host.Code.
type Code string

// The codes that layers return or test for.
const (
	BadOption          Code = "bad-option"
	Cancelled          Code = "cancelled"
	Closed             Code = "closed"
	Expired            Code = "expired"
	ListenerFailed     Code = "listener-failed"
	NoAnswer           Code = "no-answer"
	NoListener         Code = "no-listener"
	NoMessageNode      Code = "no-message-node"
	NoPeerConnection   Code = "no-peer-connection"
	NoSuchRuntime      Code = "no-such-runtime"
	NotFound           Code = "not-found"
	Refused            Code = "refused"
	SessionReset       Code = "session-reset"
	Superseded         Code = "superseded"
	TooBig             Code = "too-big"
	TooMany            Code = "too-many"
	Unauthorized       Code = "unauthorized"
	UnsupportedPayload Code = "unsupported-payload"
)

// Error has the fields of host.Error. The host converts it to that type before the application sees it.
type Error struct {
	Code   Code
	Reason string
	To     string
	Maybe  bool
	Answer *Incoming
	Err    error
}

// Error returns the address, the code and the cause.
func (e *Error) Error() string {
	text := string(e.Code)
	if e.To != "" {
		text = e.To + ": " + text
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ErrorOf returns the *Error in err's chain. If there is none, or err is nil, it returns an Error without a code. The
// result is never nil.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Err: err}
}

// Passing reports whether the error may be transient, caused by a restart or failover of the other side.
func (e *Error) Passing() bool {
	switch e.Code {
	case NoSuchRuntime, NoMessageNode, NoAnswer, Expired, SessionReset:
		return true
	}
	return false
}

// WaitError returns the error for a call whose context has ended. If the node is unreachable, the error says why.
func WaitError(ctx context.Context, p Port) *Error {
	e := &Error{Code: Cancelled, Maybe: true, Err: context.Cause(ctx)}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(e.Err, context.DeadlineExceeded) {
		e.Code = Expired
	}
	if away := p.Node().Err; away != nil {
		e.Err = fmt.Errorf("%w (%v)", e.Err, away)
	}
	return e
}

// Undelivered returns the error for a flush whose context has ended. The argument what describes the data that may be
// lost.
func Undelivered(ctx context.Context, p Port, to, what string) *Error {
	e := WaitError(ctx, p)
	e.To = to
	e.Reason = "undelivered"
	e.Err = fmt.Errorf("could not deliver %s: %w", what, e.Err)
	return e
}
