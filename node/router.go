package node

import (
	"strconv"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A router routes the JSON messages of one client. It runs on the socket's reader goroutine, except for the messages
// that it holds.
type router struct {
	client *client
	held   heldMessages
	texts  int // messages read, up to setupMessages
}

func newRouter(c *client) router {
	return router{client: c, held: newHeldMessages(c.node.config.Budget)}
}

// wait blocks until all held messages have been routed.
func (r *router) wait() { r.held.wait() }

// handle processes a text message and returns when it is done. The first setupMessages messages run on a temporary
// goroutine, because signature checks and JSON decoding grow the stack, and an idle socket's reader would keep it.
func (r *router) handle(b []byte) {
	if r.texts >= setupMessages {
		r.text(b)
		return
	}
	r.texts++
	var deep sync.WaitGroup
	deep.Go(func() { r.text(b) })
	deep.Wait()
}

// text parses a text message, checks its sender, and dispatches it by its destination address.
func (r *router) text(b []byte) {
	c := r.client
	e, err := message.Parse(b)
	if err != nil {
		c.invalid(&e, refusal.Cause(err))
		return
	}
	if e.To == sessionURL {
		c.control.handle(&e)
		return
	}
	from, err := address.Parse(e.From)
	if err != nil {
		c.invalid(&e, "from: "+refusal.Cause(err))
		return
	}
	to, err := address.Parse(e.To)
	if err != nil {
		c.invalid(&e, "to: "+refusal.Cause(err))
		return
	}
	s := c.session.Load()
	if s == nil {
		c.answer(&e, refusal.New(403, "from: no runtime is open on this socket").Body(""))
		return
	}
	forbidden := s.maySend(c.login.Load(), from)
	if forbidden != nil && c.node.clustered() { // the sender's registration may still be pending
		if to.Class() != address.Backend && c.requests.pending() {
			r.holdUnconfirmed(&e, from, to, len(b))
			return
		}
		c.requests.wait() // a request to the node keeps its place among the others
		forbidden = s.maySend(c.login.Load(), from)
	}
	switch {
	case forbidden != nil:
		c.answer(&e, forbidden.Body(""))
	case r.held.has(to) || to.Class() == address.Entity && c.node.wakeups.absent(to.Entity()):
		r.hold(&e, to, len(b))
	default:
		r.dispatch(&e, to, len(b), time.Time{})
	}
}

// hold routes a message on another goroutine, where it can wait for its receiver to wake.
func (r *router) hold(e *message.Envelope, to address.Address, size int) {
	deadline := time.Now().Add(wakeTimeout)
	refused := r.held.add(*e, to, size, func(e *message.Envelope) { r.dispatch(e, to, size, deadline) })
	r.report(e, to, refused)
}

// holdUnconfirmed is hold for a message whose sender is checked again once the client's requests have been answered.
func (r *router) holdUnconfirmed(e *message.Envelope, from, to address.Address, size int) {
	c := r.client
	s := c.session.Load()
	verdict := make(chan *refusal.Error, 1)
	refused := r.held.add(*e, to, size, func(e *message.Envelope) {
		if forbidden := <-verdict; forbidden != nil {
			c.answer(e, forbidden.Body(""))
			return
		}
		r.dispatch(e, to, size, time.Now().Add(wakeTimeout))
	})
	if refused == nil {
		c.requests.afterPending(func() { verdict <- s.maySend(c.login.Load(), from) })
	}
	r.report(e, to, refused)
}

// dispatch passes a message to a service of the node or to its receiver, for which it may wait until wakeDeadline.
func (r *router) dispatch(e *message.Envelope, to address.Address, size int, wakeDeadline time.Time) {
	if to.Class() == address.Backend {
		r.report(e, to, r.client.requests.handle(e, to))
	} else {
		r.report(e, to, r.routeMessage(e, to, size, wakeDeadline))
	}
}

// report tells the client that its message was refused, unless refused is nil.
func (r *router) report(e *message.Envelope, to address.Address, refused *refusal.Error) {
	switch {
	case refused == nil:
	case e.Type == message.Response: // responses are never answered
		r.client.node.config.Drops.Add(drops.Refused, to.String(), 1)
	default:
		r.client.answerStatus(e, refused)
	}
}

// routeMessage forwards a client's message. The message is re-encoded, so the receiver can trust its user and info.
func (r *router) routeMessage(
	e *message.Envelope, to address.Address, size int, wakeDeadline time.Time,
) *refusal.Error {
	c := r.client
	if to.IsRegistration() {
		return refusal.New(403, "to: only the registry may send to "+to.String())
	}
	if err := c.login.Load().Allow(size); err != nil {
		return refusal.OverLimit(429, err)
	}
	out := borrow(size + minBuffer/2)
	defer out.release()
	b := e.Append(out.bytes)
	b = append(c.user().append(b[:len(b)-1]), '}')
	if to.Class() == address.Entity && c.login.Load().MayWake(to.ID()) {
		waking := c.node.wakeups.start(to.Entity())
		if waking && time.Now().Before(wakeDeadline) {
			c.node.wakeups.awaitRegistration(to.Entity(), wakeDeadline)
		}
	}
	reached, failed := r.deliver(to, b)
	if failed == nil && !reached {
		return refusal.New(404, to.String()+": no receiver at this address")
	}
	c.node.counters.messages.Add(1)
	return failed
}

// deliver sends a message to the runtime that owns its address, or else to the subscribers of the address. It reports
// whether any receiver accepted the message.
func (r *router) deliver(to address.Address, b []byte) (bool, *refusal.Error) {
	n := r.client.node
	owner := address.Address{}
	switch to.Class() {
	case address.Runtime, address.Signalling:
		owner = to.Entity()
		if !n.routes.hasSession(owner) {
			owner = address.Address{}
		}
	case address.Entity:
		var err *refusal.Error
		if owner, err = n.registry.Owner(to.Entity()); err != nil {
			return false, err
		}
		if owner.IsZero() && n.registry.Protected(to.Entity()) {
			return false, nil // subscribers must not get the messages of a user who is offline
		}
	}
	// A message to an owned address goes only to the owner, so that nobody can eavesdrop by subscribing to the address.
	if !owner.IsZero() {
		reached, refused := r.deliverTo(owner, to.Class() == address.Signalling, b)
		if refused == errMayNotMessage && to.ID() != owner.ID() { // it would reveal that the name is online
			return false, nil
		}
		return reached, refused
	}
	taken, err := n.config.Engine.Publish(to, r.markSender(b))
	if err != nil {
		return taken > 0, refusal.EngineFailed(err)
	}
	return taken > 0, nil
}

// deliverTo sends a message to one runtime, at this node or another. signal is true for WebRTC signalling.
func (r *router) deliverTo(runtime address.Address, signal bool, b []byte) (bool, *refusal.Error) {
	c := r.client
	n := r.client.node
	to, local, remote := n.routes.locate(runtime)
	if local == nil && remote == nil {
		return false, nil
	}
	if !c.mayMessage(to) {
		return false, errMayNotMessage
	}
	var signaller address.Address
	if signal {
		signaller = c.session.Load().route.url
		n.routes.noteSignal(signaller, runtime)
	}
	if remote != nil {
		return n.forwarder.sendMessage(signaller, runtime, remote, b)
	}
	return local.Receive(b), nil
}

// senderMark is the prefix of a published message that names its sender's runtime, so that each subscriber's node can
// apply the messaging rules. A client cannot forge the prefix, because a re-encoded message always begins with its id.
const senderMark = `{"senderRuntime":`

// markSender prefixes a message with senderMark and the sender's runtime URL, if messaging rules apply to the sender.
func (r *router) markSender(message []byte) []byte {
	c := r.client
	if !c.node.config.Auth.RestrictsMessaging() || c.internal.Load() {
		return message
	}
	return append(append(strconv.AppendQuote([]byte(senderMark), c.url()), '\n', ','), message[1:]...)
}
