package rooms

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	maxRequest = 64 << 10
	maxCheck   = 64
)

var (
	errNotMember = &refusal{410, roomwire.NotMember, "this client is not a member of the room"}
	errBusy      = &refusal{503, "too-many-requests", "too many messages are waiting for members"}
)

func readRequest(m *host.Message) (*roomwire.Request, error) {
	if len(m.Bytes()) > maxRequest {
		return nil, fmt.Errorf("a room request must have at most %d bytes", maxRequest)
	}
	q := new(roomwire.Request)
	if err := m.JSON(q); err != nil {
		return nil, fmt.Errorf("invalid room request: %w", err)
	}
	if len(q.Check) > maxCheck {
		return nil, fmt.Errorf("check must have at most %d bytes", maxCheck)
	}
	if q.Timeout != 0 && q.Timeout < roomwire.MinTimeout.Milliseconds() {
		return nil, fmt.Errorf("timeout must be at least %d ms", roomwire.MinTimeout.Milliseconds())
	}
	switch q.Do {
	case roomwire.Prove, roomwire.Join, roomwire.Sync, roomwire.Leave, roomwire.Remove, roomwire.Locate:
		if roomwire.IsSealed(q.State) && len(q.State) <= roomwire.MaxSealedState && utf8.Valid(q.State) {
			return q, nil
		}
		return q, roomwire.CheckState(q.State)
	}
	return nil, fmt.Errorf("unknown operation %.40q: do must be prove, join, sync, leave, remove or locate", q.Do)
}

// A refusal is an error with the status and reason that the client gets.
type refusal struct {
	status uint64
	reason string
	text   string
}

func (r *refusal) Error() string { return r.text }

// A denial is an error for a missing permission. It is reported only when a client gets it as an answer, because
// listings and reviews make the same checks.
type denial struct {
	error
	report func()
}

func (d *denial) Unwrap() error { return d.error }

func forbidden(format string, args ...any) error {
	return &refusal{403, roomwire.ReasonForbidden, fmt.Sprintf(format, args...)}
}

// refusalOf returns the answer to a request that has failed, and reports a denial.
func refusalOf(err error) (uint64, roomwire.Answer) {
	if d, ok := errors.AsType[*denial](err); ok {
		d.report()
	}
	status, reason := classify(err)
	return status, roomwire.Answer{Reason: reason, Text: err.Error()}
}

func classify(err error) (status uint64, reason string) {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status, r.reason
	}
	switch limit, isLimit := errors.AsType[*auth.LimitError](err); {
	case errors.Is(err, auth.ErrDenied):
		return 401, "login-required"
	case errors.Is(err, auth.ErrDraining):
		return 503, "unavailable"
	case errors.Is(err, budget.ErrExceeded):
		return 503, "memory-limit"
	case !isLimit:
		return 400, "bad-request"
	case strings.HasSuffix(limit.Limit, ".subscriptions"):
		return 503, "subscription-limit"
	}
	return 503, "rate-limit"
}

// refuse answers a request with the refusal for err.
func refuse(m *host.Message, err error) *host.Sent {
	status, answer := refusalOf(err)
	return m.ReplyDraft(status, host.Draft{Value: answer, Internal: delivery.Options{Sliding: true}})
}
