package host

import (
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
)

// Restored is a message that the previous run sent, and whose outcome it did not learn. This run continues to send it;
// Done, Result and Wait report the outcome.
type Restored struct {
	// Draft is the message, without Deadline and AnswerWithin; posting it would send it a second time. Its Value is a
	// string, []byte, json.RawMessage or RawCBOR, or nil for a delivered request that still awaits its response.
	Draft Draft
	*Sent
}

// Answer returns the response to a request. It returns nil until the request has succeeded.
func (r *Restored) Answer() *Message {
	if r.settled.Load() {
		return r.answer
	}
	return nil
}

// Restored returns the previous run's unsettled messages (see Options.Store), in the order in which they were sent. The
// list includes messages whose sender had stopped waiting, and messages that settled just before the run ended. Any
// other message had settled, or was never stored; see Sent.Stored.
func (r *Runtime) Restored() []*Restored { return r.restored }

// restoredOf converts pending messages for the application. It omits probes and the layers' own messages.
func restoredOf(pending []*posted, ls *layers) []*Restored {
	all := make([]*Restored, 0, len(pending))
	for _, p := range pending {
		c, _ := message.ReadContent(p.content) // empty if the core has released the content
		if isProbe(&c) || ls.owner(p.event.From.String(), p.event.To.String(), &c) != nil {
			continue
		}
		all = append(all, &Restored{Draft: p.draft(), Sent: &p.sent})
	}
	return all
}

// draft reconstructs the Draft of a message, without its timeouts. Type and Value are unset if the content is gone.
func (p *posted) draft() Draft {
	d := Draft{
		From: p.event.From.String(), To: p.event.To.String(), Lane: p.event.Lane,
		RelayOnly: p.event.Wish == engine.WishNever,
	}
	c, err := message.ReadContent(p.content)
	if p.content == nil || err != nil {
		return d
	}
	if c.Type <= message.Event {
		d.Type = c.Type.String()
	}
	d.Value = rawValue(c.Form, append([]byte{}, c.Body...))
	return d
}

// requestOf returns the request ID in an encoded message, or 0 if the message is not a request.
func requestOf(content []byte) uint64 {
	if c, err := message.ReadContent(content); err == nil && c.Request {
		return c.ID
	}
	return 0
}
