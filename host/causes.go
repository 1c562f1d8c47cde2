package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// ErrForeignDomain is the cause of a Refused error for an address in a domain that Options.Nodes does not list.
var ErrForeignDomain = errors.New("the address is in another domain")

// cause returns an ErrForeignDomain error if a refusal is due to the domain of the address, and otherwise nil.
func (r *Runtime) cause(code Code, to address.Address) error {
	domain := to.Domain()
	if code != Refused || domain == "" || domain == r.Domain() || r.options.Nodes[domain] != "" {
		return nil
	}
	return fmt.Errorf("%w, %q; this runtime is connected to %q", ErrForeignDomain, domain, r.Domain())
}

// A refusal is the cause of a Refused error that the core has reported. Its reason is hidden from the layers, which
// take a reason for an answer of the node's services.
type refusal struct {
	reason string
	error
}

func (r refusal) Unwrap() error { return r.error }

// refusalOf tells apart the causes for which the core has only the code Refused.
func (o *outbox) refusalOf(p *posted) refusal {
	foreign := o.runtime.cause(Refused, p.event.To)
	switch {
	case o.forbidden:
		return refusal{"messaging-rules", errors.New("the node's rules (auth.messaging) keep these users apart")}
	case foreign != nil && !o.loop.policy.hasNodeRules():
		return refusal{"other-domain", foreign}
	case p.path != "":
		return refusal{"policy", errors.New("the receiver's policy blocks the message")}
	}
	return refusal{"policy", errors.New("this runtime's policy blocks the message")}
}

// forbid gives the core the node's notice that it forbids a frame. The notice gets a step of its own, which tells the
// messages that it ends from those that a policy refuses.
func (o *outbox) forbid(notice engine.Event) {
	o.loop.steps()
	if o.loop.phase == stopped {
		return
	}
	o.forbidden = true
	o.loop.tell(notice)
	o.loop.step()
	o.forbidden = false
}

// waitError returns the error of a call whose context ended. If the node is unreachable, the error says so.
func (r *Runtime) waitError(ctx context.Context) error {
	return publicError(layer.WaitError(ctx, r.layers.port))
}

// registrationError converts a node's response to a registration or subscription into an error, or nil for success.
func registrationError(at string, a stubs.Answered) *Error {
	if a.Code == 200 {
		return nil
	}
	e := &Error{Code: Refused, To: at, Reason: a.Reason, Err: fmt.Errorf("the node answered %d %s", a.Code, a.Text)}
	switch {
	case a.Reason == "limit":
		e.Code = TooMany
	case a.Code == 403 && a.Reason == "":
		e.Code = NameTaken
		e.Err = nil
	}
	return e
}

// rejection returns the error for a rejected message. It adds the details that only the host knows to the core's code.
func (o *outbox) rejection(p *posted, code Code, maybe bool) *Error {
	r := o.runtime
	e := &Error{Code: code, To: p.event.To.String(), Maybe: maybe}
	switch code {
	case Refused:
		cause := o.refusalOf(p)
		e.Reason, e.Err = cause.reason, cause
	case TooBig:
		if p.event.Size <= 16<<20 {
			e.Err = fmt.Errorf("it has %d bytes, more than the receiver or its node accepts", p.event.Size)
			break
		}
		e.Err = fmt.Errorf("it has %d bytes; the limit is 16 MiB", p.event.Size)
	case TooMany:
		e.Err = errors.New("the limit is 16384 messages or 4 MiB waiting per receiver (other limits: docs/limits.md)")
	case BadOption:
		e.Err = fmt.Errorf("the lane name has %d bytes; the limit is 64", len(p.event.Lane))
	case UnknownSender, NotBound:
		e.Err = fmt.Errorf("sender %s", p.event.From)
		if from := o.loop.endpoints.get(p.event.From); from != nil && from.refusal.Load() != nil {
			e.Err = fmt.Errorf("%w: %s", e.Err, from.refusal.Load().Code)
		}
	case UnsupportedPayload:
		if c, err := message.ReadContent(p.content); err == nil && c.Form == message.CBOR {
			e.Err = errors.New("the receiver cannot decode this CBOR value")
		}
	case NoMessageNode, Expired, NoAnswer:
		domain := cmp.Or(p.event.To.Domain(), r.domain)
		e.Err = r.links.get(domain).err
		if errors.Is(e.Err, stubs.ErrUnauthorized) {
			e.Code = Unauthorized
		} else if e.Err == nil && code == NoMessageNode {
			e.Err = fmt.Errorf("no response from %s", r.nodeURL(domain))
		}
	}
	return e
}
