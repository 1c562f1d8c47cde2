package amqp

import (
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/runtime/address"
)

func errorf(condition, format string, args ...any) *codec.Error {
	return &codec.Error{Condition: condition, Description: fmt.Sprintf(format, args...)}
}

// A sessionError ends only the session of the frame that caused it.
type sessionError struct{ error }

var (
	errResumption    = errorf(codec.NotImplemented, "link resumption is not supported; attach a new link")
	errXA            = errorf(codec.NotImplemented, "distributed (XA) transactions are not supported; use local ones")
	errTemporaryGone = &address.DestinationError{Code: address.DestinationMissing, Detail: "temporary"}
)

var conditions = []struct {
	cause     error
	condition string
}{
	{auth.ErrDenied, codec.UnauthorizedAccess},
	{auth.ErrDraining, codec.ConnectionForced},
	{auth.ErrUnavailable, codec.ConnectionForced},
	{budget.ErrExceeded, codec.ResourceLimitExceeded},
	{broker.ErrFull, codec.ResourceLimitExceeded},
	{broker.ErrExclusive, codec.ResourceLocked},
	{broker.ErrNoAddress, codec.NotFound},
	{broker.ErrSelector, codec.InvalidField},
}

// wireError returns what to tell a client about an error. Qpid JMS needs particular conditions to throw the right
// exceptions.
func wireError(err error, jms bool) codec.Error {
	if e, ok := errors.AsType[*codec.Error](err); ok {
		return *e
	}
	return codec.Error{Condition: conditionOf(err, jms), Description: err.Error()}
}

func conditionOf(err error, jms bool) string {
	if e, ok := errors.AsType[*address.DestinationError](err); ok {
		return destinationCondition(e, jms)
	}
	if _, ok := errors.AsType[*auth.LimitError](err); ok {
		return codec.ResourceLimitExceeded
	}
	for _, c := range conditions {
		if errors.Is(err, c.cause) {
			return c.condition
		}
	}
	return codec.InternalError
}

func destinationCondition(e *address.DestinationError, jms bool) string {
	switch {
	case e.Denied():
		return codec.UnauthorizedAccess
	case e.Code == "RESOURCE": // a peer node's limit
		return codec.ResourceLimitExceeded
	case e.Missing(), jms: // no other condition makes Qpid JMS throw InvalidDestinationException
		return codec.NotFound
	case e.Code == address.AmbiguousName, e.Code == address.WrongType:
		return codec.PreconditionFailed
	case e.Code == address.UnsupportedName:
		return codec.NotImplemented
	}
	return codec.InvalidField
}

// shorten cuts an error text so that its frame fits the client's limit.
func shorten(text string, frameSize int) string {
	const overhead, longest = 192, 2048
	return text[:min(len(text), frameSize-overhead, longest)]
}
