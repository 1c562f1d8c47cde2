package host

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/hyroute/hyroute/host/internal/cborvalue"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// deliveries holds received content until the core delivers or drops it, and passes delivered messages to endpoints,
// layers and pending requests. The loop owns it.
type deliveries struct {
	loop      *loop
	login     stubs.LoggedIn // this runtime's
	frames    frames
	held      heldChunks
	plain     map[uint64]plainIn // plain JSON messages that await the core's decision, by number
	lastPlain uint64
	reached   []*Endpoint // the endpoints that got messages in the current step
}

func newDeliveries(l *loop) *deliveries { return &deliveries{loop: l, plain: map[uint64]plainIn{}} }

func (d *deliveries) loggedIn(login stubs.LoggedIn) { d.login = login }

// infoOf returns nil for a user without the claim info.
func infoOf(text string) []byte {
	if text == "" {
		return nil
	}
	return []byte(text)
}

// addFrame keeps a payload until endFrames, and returns its number.
func (d *deliveries) addFrame(p payload) uint64 { return d.frames.add(p) }

func (d *deliveries) endFrames() { d.frames.clear() }

// hold keeps a part of a frame's payload as a chunk of a session, beyond the end of the step.
func (d *deliveries) hold(e *engine.Hold) {
	if chunk, ok := d.frames.slice(e); ok {
		d.held.keep(e.Session, e.Number, chunk)
	} else {
		d.loop.reportProblem(fmt.Sprintf("frame %d has no bytes %d+%d", e.Frame, e.Offset, e.Length))
	}
}

func (d *deliveries) drop(e *engine.Drop) { d.held.drop(e.Session, e.First, e.Last) }

func (d *deliveries) dropPlain(number uint64) { delete(d.plain, number) }

// dropAll frees all held content, when the core is replaced or closed.
func (d *deliveries) dropAll() {
	d.held = heldChunks{}
	d.plain = map[uint64]plainIn{}
}

// endStep passes the messages of the current step to their endpoints' mailboxes.
func (d *deliveries) endStep() {
	for i, e := range d.reached {
		e.push()
		d.reached[i] = nil
	}
	d.reached = d.reached[:0]
	d.held.moveToMap()
}

// control passes a control packet to the layer that owns it, and reports whether there is such a layer.
func (d *deliveries) control(m *Message, delivery uint64) bool {
	l := d.loop
	owner := l.runtime.layers.owner(m.From, m.To, &m.content)
	if owner == nil {
		return false
	}
	packet := incomingOf(m)
	packet.Peer = m.peer
	owner.Receive(packet, func(taken bool) {
		switch {
		case m.generation != l.generation:
		case taken:
			l.tell(&engine.DeliveryTaken{Delivery: delivery, Automatic: true})
		default:
			l.tell(&engine.DeliveryRefused{Delivery: delivery, Reason: string(Refused)})
		}
	})
	return true
}

// deliver passes a message to its receiver: a layer, an endpoint, or the request that the message answers.
func (d *deliveries) deliver(e *engine.Deliver) {
	content, sender, err := d.content(e)
	if err == nil && content.Form == message.CBOR {
		err = cborvalue.Check(content.Body)
	}
	if err != nil {
		d.loop.reportProblem("cannot decode a message from " + e.From.String() + ": " + err.Error())
		d.loop.tell(&engine.DeliveryRefused{Delivery: e.Delivery, Reason: string(UnsupportedPayload)})
		return
	}
	m := &Message{
		From: e.From.String(), To: e.To.String(), Path: Path(e.Path), Type: content.Type.String(), Code: content.Code,
		User: sender.user, Info: sender.info, Encrypted: sender.encrypted, peer: sender.peer, content: content,
		plain: e.JSON != 0, runtime: d.loop.runtime, local: e.Msg, generation: d.loop.generation,
	}
	if isControl(&content) && !m.plain {
		if d.loop.endpoints.hasHandedOver(e.At()) {
			d.loop.endpoints.refuseAbsent(m, e.Delivery)
			return
		}
		handled := d.control(m, e.Delivery)
		if handled {
			return
		}
	}
	if content.Response {
		// A response that arrives too late is still acknowledged, because it has no other receiver.
		if msg, ok := d.loop.outbox.answered(m); ok {
			d.loop.tell(&engine.AnswerReceived{Msg: msg, More: m.provisional()})
		} else if endpoint := d.loop.endpoints.get(e.At()); endpoint != nil && isProbe(&content) {
			d.loop.deadlocks.received(d.loop, &endpoint.mailbox, m)
		}
		d.loop.tell(&engine.DeliveryTaken{Delivery: e.Delivery, Automatic: true})
		return
	}
	endpoint := d.loop.endpoints.get(e.At())
	if endpoint == nil {
		d.loop.endpoints.refuseAbsent(m, e.Delivery)
		return
	}
	m.endpoint = endpoint
	m.delivery = engine.DeliveryTaken{Delivery: e.Delivery, Automatic: endpoint.internal}
	if len(endpoint.delivered) == 0 {
		d.reached = append(d.reached, endpoint)
	}
	endpoint.delivered = append(endpoint.delivered, m)
}

// content returns the content and the origin of the message that e delivers. Content that came from the network is
// removed from d.
func (d *deliveries) content(e *engine.Deliver) (c message.Content, sender origin, err error) {
	switch {
	case e.JSON != 0:
		in, ok := d.plain[e.JSON]
		if !ok {
			return c, sender, errors.New("its content was already released")
		}
		delete(d.plain, e.JSON)
		return contentOf(in.envelope), origin{user: in.envelope.User, info: infoOf(in.envelope.Info)}, nil
	case e.Msg != 0:
		p := d.loop.outbox.posted.get(e.Msg)
		if p == nil || p.content == nil {
			return c, sender, errors.New("its content was already released")
		}
		p.path = Local
		// The outbox may need its bytes again and the receiver may modify its own, so the receiver gets a copy.
		c, err = message.ReadContent(append([]byte(nil), p.content...))
		return c, origin{user: d.login.User, info: infoOf(d.login.Info), encrypted: e.To.Class() != address.Publish}, err
	}
	whole, err := d.held.take(e.Session, e.First, e.Last)
	if err != nil {
		return c, sender, err
	}
	if e.Path == string(Direct) && d.loop.transports.relaysPlaintext(whole.peer) {
		whole.encrypted = false // a copy may have taken the relay
	}
	c, err = message.ReadContent(whole.bytes)
	return c, whole.origin, err
}

// receivePlain keeps a received plain JSON message, and asks the core to route it.
func (d *deliveries) receivePlain(stub uint64, e message.Envelope) {
	from, err := address.Parse(e.From)
	if err != nil {
		d.loop.reportProblem(err.Error())
		return
	}
	to, err := address.Parse(e.To)
	if err != nil {
		d.loop.reportProblem(err.Error())
		return
	}
	if !d.loop.transports.allowsPlain(from) {
		d.loop.reportProblem("dropped a message from " + e.From +
			": it is plain JSON, and encryption or a pin forbids that")
		return
	}
	d.lastPlain++
	d.plain[d.lastPlain] = plainIn{stub, e}
	d.loop.tell(&engine.JSONReceived{JSON: d.lastPlain, Stub: stub, From: from, To: to, User: e.User})
}

// discard drops a plain JSON message that the core will not deliver. If the sender may be waiting, discard sends an
// error response, except to an echo or under overload.
func (d *deliveries) discard(e *engine.Discard) {
	in, ok := d.plain[e.JSON]
	delete(d.plain, e.JSON)
	n := d.loop.transports.node(in.stub)
	unanswered := e.Reason == "echo" || e.Reason == "too-many"
	if !ok || n == nil || unanswered || !expectsResponse(in.envelope.Type) {
		return
	}
	code := 404
	why := "no listener at this address"
	switch e.Reason {
	case "not-bound":
		code = 403
		why = "the sender's address is not registered to its runtime"
	case "refused":
		code = 403
		why = "refused by the receiver's policy"
	}
	b := append([]byte(`{"code":`), strconv.Itoa(code)...)
	b = append(b, `,"desc":`...)
	b = message.AppendString(b, why)
	b = append(b, `,"description":`...)
	b = append(message.AppendString(b, why), '}')
	answer := message.Envelope{
		ID: in.envelope.ID, Type: message.Response, From: in.envelope.To, To: in.envelope.From, Body: b,
	}
	if err := n.Send(answer); err != nil {
		d.loop.reportProblem("answer to " + in.envelope.From + ": " + err.Error())
	}
}
