package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/sessioncost"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// The addresses, below the runtime's URL, from which a sender sends. They need no entry in the registry. Receivers
// handle the messages of one address in order, so sends share one, and each request has its own.
const (
	sendPath    = "/api"
	requestPath = "/api-request/"
)

const deadlineSlack = 2 * time.Second

// refuseInput is a policy that refuses messages to the sender's address. Nobody reads them, so a client must not be
// told that they were delivered.
const refuseInput = `{"message": {"rules": [
	{"decision": false, "condition": {"attribute": "dst", "operator": "equals", "params": %q}}]}}`

// A sender is a runtime that sends to addresses under a caller's login. Because it is an ordinary client of the node,
// the messaging rules, receipts and encryption apply to it, and receivers of every version see its user.
type sender struct {
	runtime  *host.Runtime
	withdraw func()
	requests atomic.Uint64
}

func connectSender(ctx context.Context, o Options, login *auth.Login) (*sender, error) {
	key, err := identity.New()
	if err != nil {
		return nil, err
	}
	url, err := key.RuntimeURL(o.Domain)
	if err != nil {
		return nil, err
	}
	own := url.String() + sendPath
	s := &sender{withdraw: login.Delegate(url)}
	hooks := sessioncost.Hooks(o.Budget)
	s.runtime, err = host.Connect(ctx, o.NodeURL, host.Options{
		Name: own, Key: key, Domain: o.Domain, Dial: o.Dial, NoDirect: true, Policy: fmt.Sprintf(refuseInput, own),
		Encryption: host.EncryptionPrefer, Internal: hostopts.Connect{Node: &hooks},
	})
	if err != nil {
		s.withdraw()
		return nil, err
	}
	_, err = s.runtime.Register(url.String()+requestPath+"*", func(m *host.Message) {
		if m.WantsReply() {
			m.ReplyCode(404, "a caller of the HTTP API takes no requests")
		}
	})
	if err == nil {
		err = s.runtime.Ready(ctx)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *sender) close() {
	s.runtime.Close()
	s.withdraw()
}

func (s *Service) send(c *call) pending {
	r, draft, refusal := s.draft(c)
	if refusal != nil {
		return refusal.done
	}
	sent := r.runtime.Post(draft)
	ctx, cancel := c.deliveryContext()
	return func() *response {
		defer cancel()
		receipt, err := sent.Wait(ctx)
		if err != nil {
			return deliveryFailure(err, c.caller.login.Err())
		}
		result := jsonResponse(map[string]bool{"delivered": receipt.Delivered})
		if !receipt.Delivered { // the message was sent as plain JSON, without a receipt
			result.status = 202
		}
		return result
	}
}

func (s *Service) request(c *call) *response {
	r, d, refusal := s.draft(c)
	if refusal != nil {
		return refusal
	}
	ctx, cancel := c.deliveryContext()
	defer cancel()
	d.From = r.runtime.URL() + requestPath + strconv.FormatUint(r.requests.Add(1), 10)
	d.AnswerWithin = d.Deadline
	reply, err := r.runtime.Ask(ctx, d)
	if err != nil {
		return deliveryFailure(err, c.caller.login.Err())
	}
	return &response{status: 200, contentType: contentTypeOf(reply), body: reply.Bytes()}
}

// draft checks a call to an address, and returns the message and the caller's runtime.
func (s *Service) draft(c *call) (r *sender, d host.Draft, refusal *response) {
	d.To, refusal = s.readAddress(c.name)
	if refusal != nil {
		return nil, d, refusal
	}
	d.Value = c.value.forHost()
	d.Deadline = c.timeout
	r, err := s.admitSends(c, 1)
	if err != nil {
		return nil, d, admissionFailure(err)
	}
	return r, d, nil
}

// admitSends checks the rate limits and reserves memory for copies of the call's value, and returns the caller's
// runtime.
func (s *Service) admitSends(c *call, copies int) (*sender, error) {
	size := copies * len(c.value.body)
	if err := c.caller.login.AllowN(copies, size); err != nil {
		return nil, err
	}
	if err := c.reserve(s.options.Budget, size); err != nil { // the runtime keeps the copies
		return nil, err
	}
	return s.callers.sender(s.ctx, c.caller)
}

// deliveryContext returns a context that bounds the wait for the caller's runtime. Only the runtime knows why a send
// failed and whether the message has left. The context therefore expires after the runtime's own deadline, and a
// shutdown does not cancel it: the call waits for the runtime to close. The bound is needed because provisional replies
// can extend the runtime's deadline.
func (c *call) deliveryContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), c.timeout+deadlineSlack)
}

func (s *Service) readAddress(name string) (string, *response) {
	if !strings.Contains(name, "://") {
		name = "hyperty://" + s.options.Domain + "/" + name
	}
	to, err := address.Parse(name)
	switch {
	case err != nil:
		return "", failure(400, "bad-address", "", "%v", err)
	case to.Class() == address.Backend, to.Class() == address.Signalling,
		to.Class() == address.Entity && to.Entity().ID() == native.Name:
		return "", failure(400, "unsupported-address", "", "%s is not an application's address", to)
	}
	return name, nil
}

func (v value) forHost() any {
	switch v.form {
	case message.Text:
		return string(v.body)
	case message.JSON:
		return json.RawMessage(v.body)
	case message.CBOR:
		return host.RawCBOR(v.body)
	}
	return v.body
}

func contentTypeOf(m *host.Message) string {
	switch m.Raw().(type) {
	case string:
		return textType
	case json.RawMessage:
		return jsonType
	case host.RawCBOR:
		return cborType
	}
	return bytesType
}

var deliveryStatuses = map[host.Code]int{
	host.NotFound: 404, host.NoListener: 404, host.Refused: 403, host.NotBound: 403, host.NoPeerConnection: 403,
	host.BadAddress: 400, host.UnsupportedAddress: 400, host.UnsupportedPayload: 400, host.TooBig: 413,
	host.TooMany: 429, host.Expired: 504, host.NoAnswer: 504, host.NoSuchRuntime: 504, host.SessionReset: 502,
	host.ReceiverFull: 503, host.ListenerFailed: 502,
}

// deliveryFailure translates a runtime's error. ended is why the caller's login has ended, or nil.
func deliveryFailure(err, ended error) *response {
	e, ok := errors.AsType[*host.Error](err)
	if !ok {
		return unavailable(err.Error())
	}
	p := problem{Code: string(e.Code), Reason: e.Reason, Text: strings.TrimPrefix(e.Error(), "host: "), Maybe: e.Maybe}
	status, known := deliveryStatuses[e.Code]
	switch {
	case e.Answer != nil:
		status = 424
		p.ReplyCode = e.Answer.Code
		if contentType := contentTypeOf(e.Answer); contentType == textType {
			p.Reply = message.AppendString(nil, e.Answer.Text())
		} else if contentType == jsonType && json.Valid(e.Answer.Bytes()) {
			p.Reply = e.Answer.Bytes()
		}
	case known:
	case errors.Is(ended, auth.ErrDenied):
		status = 401
		p.Code = "unauthorized"
		p.Reason = "login-required"
		p.Text = ended.Error()
	default:
		status = 503
		p.Code = "no-message-node"
		p.Reason = "unavailable"
	}
	return p.response(status)
}
