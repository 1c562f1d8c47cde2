package node

import (
	"strconv"
	"sync"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A router routes the JSON messages of one client. Only the socket's reader goroutine uses it.
type router struct {
	client *client
	texts  int // messages read, up to setupMessages
}

func newRouter(c *client) router { return router{client: c} }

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
	if forbidden != nil && c.node.clustered() {
		c.requests.wait() // the sender's registration may still be pending
		forbidden = s.maySend(c.login.Load(), from)
	}
	if forbidden != nil {
		c.answer(&e, forbidden.Body(""))
		return
	}
	var refused *refusal.Error
	if to.Class() == address.Backend {
		refused = c.requests.handle(&e, to)
	} else {
		refused = r.routeMessage(&e, to, len(b))
	}
	switch {
	case refused == nil:
	case e.Type == message.Response: // responses are never answered
		c.node.config.Drops.Add(drops.Refused, to.String(), 1)
	default:
		c.answerStatus(&e, refused)
	}
}

// routeMessage forwards a client's message. The message is re-encoded, so the receiver can trust its user field.
func (r *router) routeMessage(e *message.Envelope, to address.Address, size int) *refusal.Error {
	c := r.client
	if err := c.login.Load().Allow(size); err != nil {
		return refusal.OverLimit(429, err)
	}
	out := borrow(size + minBuffer/2)
	defer out.release()
	b := e.Append(out.bytes)
	if user := c.user(); user != "" {
		b = append(message.AppendString(append(b[:len(b)-1], `,"user":`...), user), '}')
	}
	if to.Class() == address.Entity {
		waking := c.node.wakeups.start(to.Entity())
		if waking {
			c.node.wakeups.awaitRegistration(to.Entity())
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
		return r.deliverTo(owner, to.Class() == address.Signalling, b)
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
