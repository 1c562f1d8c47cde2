package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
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
	e := &Error{Code: code, To: p.event.To.String(), Maybe: maybe, Err: r.cause(code, p.event.To)}
	switch code {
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
