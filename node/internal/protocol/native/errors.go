package native

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

var errBusy = fmt.Errorf("this client has more than %d MiB of requests waiting", maxQueuedBytes>>20)

// errorAnswer turns an error into a status code and an answer.
func errorAnswer(err error) (uint64, message.DestinationAnswer) {
	code, kind, reason := classify(err)
	mayHaveRun := code == 424 || code == 410
	return code, message.DestinationAnswer{
		Error: kind, Reason: reason, Text: err.Error(), Maybe: mayHaveRun || errors.Is(err, broker.ErrDoubt),
	}
}

func classify(err error) (code uint64, kind, reason string) {
	if reason := shortage(err); reason != "" {
		return 503, "RESOURCE", reason
	}
	name, isName := errors.AsType[*address.DestinationError](err)
	failure, isFailure := errors.AsType[*callFailure](err)
	switch {
	case isFailure:
		return 424, "FAILED", failure.reason
	case errors.Is(err, errOtherRun):
		return 423, "RESOURCE", "other-run"
	case errors.Is(err, errAnswerLost):
		return 410, "RESOURCE", "answer-lost"
	case errors.Is(err, auth.ErrDenied):
		return 401, "NOT_AUTHORIZED(login)", "login-required"
	case errors.Is(err, broker.ErrNoAddress), errors.Is(err, broker.ErrNoOrigin):
		return 404, address.DestinationMissing, "not-found"
	case errors.Is(err, topics.ErrElsewhere):
		return 421, "RESOURCE", positions.Elsewhere
	case errors.Is(err, errStaleEpoch):
		return 409, "RESOURCE", "stale-epoch"
	case errors.Is(err, broker.ErrSelector):
		return 400, "MALFORMED(selector)", "bad-selector"
	case !isName:
		return 400, "MALFORMED", "bad-request"
	case name.Detail == "old-peer":
		return 400, name.Kind(), "unsupported"
	case name.Denied():
		return 403, name.Kind(), "forbidden"
	case name.Missing():
		return 404, name.Kind(), "not-found"
	case name.Code == "RESOURCE": // passed on from another node
		return 503, name.Kind(), "unavailable"
	}
	return 400, name.Kind(), "bad-name"
}

// shortage returns the reason code of an error that may be temporary, or "" for any other error.
func shortage(err error) string {
	limit, isLimit := errors.AsType[*auth.LimitError](err)
	switch {
	case isLimit && strings.HasSuffix(limit.Limit, ".subscriptions"):
		return "subscription-limit"
	case isLimit:
		return "rate-limit"
	case errors.Is(err, budget.ErrExceeded):
		return "memory-limit"
	case errors.Is(err, broker.ErrStorageQuota):
		return "storage-limit"
	case errors.Is(err, broker.ErrDiskFull):
		return "disk-full"
	case errors.Is(err, broker.ErrFull):
		return "queue-full"
	case errors.Is(err, broker.ErrExclusive):
		return "exclusive"
	case errors.Is(err, broker.ErrAway):
		return "node-unreachable"
	case errors.Is(err, errBusy):
		return "too-many-requests"
	case errors.Is(err, errListTooLong):
		return "too-many-results"
	case errors.Is(err, auth.ErrDraining), errors.Is(err, auth.ErrUnavailable):
		return "unavailable"
	}
	return ""
}
