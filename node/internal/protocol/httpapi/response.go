package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	smallBody    = 4 << 10  // the HTTP server discards an unread body of this size, and keeps the connection
	largeAnswer  = 64 << 10 // may not fit the socket's buffer
	drainTimeout = 2 * time.Second
	writeTimeout = time.Minute
)

// A response is the outcome of a call. It must not change once it is stored under an idempotency key, because retries
// of the call share it.
type response struct {
	status           int
	contentType      string
	body             []byte
	allow            string // the Allow header
	replayed         bool   // the response was stored for an earlier call with the same idempotency key
	failedWithEffect bool   // the call failed, but took effect or may have
	emptySuccess     bool   // the call has succeeded, but did nothing: all messages of a batch failed
}

// tookEffect reports whether the call took effect, or may have.
func (r *response) tookEffect() bool { return r.failedWithEffect || r.status < 400 && !r.emptySuccess }

// A pending is a function that waits for the outcome of a started operation. It is called once. It must not use the
// per-message fields of its call struct (name, value and options), because a batch overwrites those for each message.
type pending func() *response

// done returns r. An operation that has already ended uses the method value r.done as its pending.
func (r *response) done() *response { return r }

// A problem is the body of an error response (docs/errors.md).
type problem struct {
	Code      string `json:"code"`
	Reason    string `json:"reason,omitempty"`
	Text      string `json:"text"`
	Maybe     bool   `json:"maybe"`               // the call may have taken effect
	ReplyCode uint64 `json:"replyCode,omitempty"` // the code with which the receiver refused a request
	// Reply is that refusal's value, if it is JSON or text.
	Reply json.RawMessage `json:"reply,omitempty"`
}

func (p problem) response(status int) *response {
	r := jsonResponse(p)
	r.status = status
	r.failedWithEffect = p.Maybe || p.ReplyCode != 0
	return r
}

// jsonResponse returns a response with status 200. It uses roomwire.Marshal because that does not escape HTML.
func jsonResponse(body any) *response {
	text, _ := roomwire.Marshal(body) // cannot fail: callers pass only valid JSON as a json.RawMessage
	return &response{status: 200, contentType: jsonType, body: append(text, '\n')}
}

// failure returns an error response with the given status and error code.
func failure(status int, code, reason, format string, args ...any) *response {
	return problem{Code: code, Reason: reason, Text: fmt.Sprintf(format, args...)}.response(status)
}

// unavailable returns a 503 response. Its code is the one that the client libraries use when they cannot reach a node.
func unavailable(text string) *response {
	return failure(503, "no-message-node", "unavailable", "%s", text)
}

// Unavailable answers any request to a node that cannot serve yet, in the form that callers of the API expect.
func Unavailable(w http.ResponseWriter, cause error) {
	r := unavailable(cause.Error())
	r.setHeaders(w.Header(), http.MethodGet)
	w.WriteHeader(r.status)
	_, _ = w.Write(r.body)
}

// refused translates a refusal by the queue or room service, whose statuses are those of the native protocols.
func refused(status uint64, p problem) *response {
	p.Code = "refused"
	switch p.Reason {
	case "not-found":
		p.Code = "not-found"
	case "login-required":
		p.Code = "unauthorized"
	case "bad-name":
		p.Code = "bad-address"
	case "rate-limit", "storage-limit", "too-many-requests":
		status = 429
	case "disk-full":
		status = 503
	case roomwire.ReasonLogFull:
		status = 409
	}
	return p.response(int(status))
}

// admissionFailure translates an error of a login or of the memory budget.
func admissionFailure(err error) *response {
	limit, isLimit := errors.AsType[*auth.LimitError](err)
	switch {
	case isLimit && strings.HasSuffix(limit.Limit, "PerSecond"):
		return refused(429, problem{Reason: "rate-limit", Text: err.Error()})
	case isLimit:
		return failure(429, "too-many", "", "%v", err)
	case errors.Is(err, auth.ErrDenied):
		return refused(401, problem{Reason: "login-required", Text: err.Error()})
	case errors.Is(err, budget.ErrExceeded):
		return refused(503, problem{Reason: "memory-limit", Text: err.Error()})
	}
	return unavailable(err.Error())
}

// These header values are shared, because allocating them adds measurably to the CPU time of a publish call.
var jsonHeader, noSniff, noStore = []string{jsonType}, []string{"nosniff"}, []string{"no-store"}

// write sends the response. If much of the request's body may be unread, it also closes the connection.
func (r *response) write(w http.ResponseWriter, c *call, memory *budget.Budget) {
	r.setHeaders(w.Header(), methodOf(c.request))
	control := http.NewResponseController(w)
	length := c.request.ContentLength
	unread := (length < 0 || length > smallBody) && !c.bodyRead.Load() || r.status == 408
	if unread {
		_ = control.EnableFullDuplex()
		w.Header().Set("Connection", "close")
	}
	if unread || len(r.body) > smallBody/2 { // net/http sets it for an unflushed response of up to 2 KiB
		w.Header().Set("Content-Length", strconv.Itoa(len(r.body)))
	}
	w.WriteHeader(r.status)
	if len(r.body) > largeAnswer {
		memory.Charge(budget.Buffers, len(r.body))
		defer memory.Release(budget.Buffers, len(r.body))
		writeInSteps(w, r.body)
	} else {
		_, _ = w.Write(r.body) // an error means that the caller has left
	}
	// Closing a socket with unread input resets it, and a caller that is still sending would lose the error.
	if !unread {
		return
	}
	if err := control.Flush(); err != nil {
		return
	}
	if err := control.SetReadDeadline(time.Now().Add(drainTimeout)); err == nil {
		_, _ = io.Copy(io.Discard, c.request.Body)
	}
}

func (r *response) setHeaders(h http.Header, method string) {
	if r.contentType == jsonType {
		h["Content-Type"] = jsonHeader
	} else if r.contentType != "" {
		h["Content-Type"] = []string{r.contentType}
		h["X-Content-Type-Options"] = noSniff
	}
	if method == http.MethodGet {
		h["Cache-Control"] = noStore
	}
	if r.allow != "" {
		h.Set("Allow", r.allow)
	}
	if r.replayed {
		h.Set(replayedHeader, "true")
	}
	switch r.status {
	case 401:
		h.Set("WWW-Authenticate", "Bearer")
	case 429, 503:
		h.Set("Retry-After", "1")
	}
}
