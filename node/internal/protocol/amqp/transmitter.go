package amqp

import (
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/convert"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
)

// maxScratch is the largest encoding buffer that a session keeps.
const maxScratch = 512

// A transmitter cuts a session's outgoing messages into frames, one message at a time. A body is copied only frame by
// frame, so slow subscribers share one large message.
type transmitter struct {
	session *session
	stalled []*consumerLink // waiting for the session's window, or for another link's message
	nextID  uint32
	scratch []byte
	charge  inbound.Charge // memory charged for large message headers

	link       *consumerLink // the link whose message is being sent, or nil
	delivery   *broker.Delivery
	id         uint32
	head, body []byte // the parts of the message that are not sent yet
}

// admits reports whether a link can send a frame now. If not, the link gets another turn later.
func (t *transmitter) admits(l *consumerLink) bool {
	switch {
	case t.session.window == 0 || t.link != nil && t.link != l:
		if !l.stalled {
			l.stalled = true
			t.stalled = append(t.stalled, l)
		}
	case t.session.connection.output.size() >= writeBatch:
		l.schedule()
	case t.link == nil && len(t.stalled) > 0: // the stalled links waited for this link's last message
		t.resume()
		l.schedule()
	default:
		return true
	}
	return false
}

// resume schedules the stalled links. The link that is sending is scheduled last, so that it cannot starve the others.
func (t *transmitter) resume() {
	for _, l := range t.stalled {
		l.stalled = false
		if l != t.link {
			l.schedule()
		}
	}
	t.stalled = nil
	if t.link != nil {
		t.link.schedule()
	}
}

// start begins sending a delivery. If the message is too large for the link, start settles it and returns false.
func (t *transmitter) start(l *consumerLink, d *broker.Delivery) bool {
	head, body, tooLarge := t.encode(l, d)
	if tooLarge != "" && l.source.options.Browse {
		head, body, tooLarge = t.encode(l, &broker.Delivery{Message: oversize.Placeholder(d.Message, tooLarge)})
	}
	if tooLarge != "" {
		d.TooLarge(tooLarge)
		return false
	}
	t.link = l
	t.delivery = d
	t.id = t.nextID
	t.head = head
	t.body = body
	t.nextID++
	if !l.presettled && !l.source.options.Browse {
		t.session.unsettled.byID.add(t.id, sentDelivery{link: l, delivery: d})
	}
	return true
}

// encode returns the encoded message in two parts, and charges head to the memory budget. If the message is too large
// for the link or the budget, tooLarge says why.
func (t *transmitter) encode(l *consumerLink, d *broker.Delivery) (head, body []byte, tooLarge string) {
	head, body = convert.Encode(t.scratch[:0], d, l.source.from.Form)
	if cap(head) <= maxScratch {
		t.scratch = head
	}
	if size := len(head) + len(body); l.sizeLimit > 0 && uint64(size) > l.sizeLimit {
		return nil, nil, oversize.Reason(size, "the link's max-message-size", int(l.sizeLimit))
	}
	if t.charge.Grow(len(head)) != nil {
		return nil, nil, oversize.Headers
	}
	return head, body, ""
}

func (t *transmitter) sendFrame() {
	s := t.session
	out := &t.session.connection.output
	room := min(out.frameSize, writeBatch) - codec.TransferOverhead
	head := t.head[:min(len(t.head), room)]
	body := t.body[:min(len(t.body), room-len(head))]
	t.head = t.head[len(head):]
	t.body = t.body[len(body):]
	more := len(t.head)+len(t.body) > 0
	out.transfer(t.link, t.id, more, head, body)
	s.nextOutgoing++
	s.window--
	if more {
		return
	}
	if t.link.presettled {
		t.delivery.Accept()
	}
	t.finish()
}

func (t *transmitter) finish() {
	t.link = nil
	t.delivery = nil
	t.head = nil
	t.body = nil
	t.charge.Release()
}

// forget drops a detached link, and the rest of its message.
func (t *transmitter) forget(l *consumerLink) {
	if t.link == l {
		t.finish()
	}
	t.resume()
}
