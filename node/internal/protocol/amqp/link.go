package amqp

import (
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// The bytes that a link is charged in the memory budget. handleCost lasts while the handle is in use. linkCost, plus
// twice the size of the attach frame, lasts while the link is attached.
const (
	handleCost = 128
	linkCost   = 768
)

// A link is a handle that the client has attached.
type link struct {
	session       *session
	handle        uint32
	role          role // nil once the node has refused or detached it
	credit, count uint32
	cost          int // bytes charged while it is attached
	cleanups      []func()
}

// A role is a *producerLink, a *consumerLink or a *pendingConsumer.
type role interface {
	flow(f codec.Flow)
	stop(orderly bool)
}

// attachLink answers an attach. A refusal ends only the link.
func attachLink(s *session, f *frame) error {
	var a codec.Attach
	switch err := codec.Decode(f.Body, &a); {
	case err != nil:
		return err
	case a.Handle > handleMax:
		return errorf(codec.FramingError, "handle %d exceeds the handle-max of %d", a.Handle, handleMax)
	// The specification requires closing the connection here, although handle-in-use is named as a session error.
	case s.links[a.Handle] != nil:
		return errorf(codec.HandleInUse, "handle %d is already attached", a.Handle)
	}
	if err := s.connection.idleAccount.Reserve(handleCost); err != nil {
		return sessionError{err}
	}
	l := &link{session: s, handle: a.Handle, cost: linkCost + 2*f.Body.Size()}
	s.links[l.handle] = l
	if err := l.open(&a); err != nil {
		s.send(answerTo(&a)) // without a terminus, which tells the client that a detach follows
		l.fail(err)
	}
	return nil
}

func (l *link) open(a *codec.Attach) error {
	account := l.session.connection.idleAccount
	if err := account.Reserve(l.cost); err != nil {
		return err
	}
	l.onStop(func() { account.Release(l.cost) })
	switch {
	case a.Unsettled.Len() > 0 || a.IncompleteUnsettled:
		return errResumption
	case a.Receiver:
		return attachConsumer(l, a)
	}
	return attachProducer(l, a)
}

func answerTo(a *codec.Attach) *codec.Attach {
	answer := &codec.Attach{Name: a.Name, Handle: a.Handle, Receiver: !a.Receiver, SenderSettleMode: a.SenderSettleMode}
	if a.Receiver {
		answer.ReceiverSettleMode = a.ReceiverSettleMode
		answer.InitialDeliveryCount = codec.Some(0)
	}
	return answer
}

func (l *link) onStop(cleanup func()) { l.cleanups = append(l.cleanups, cleanup) }

var deleteOnClose = codec.NewMap(
	codec.NewSymbol("lifetime-policy"), codec.NewDescribed(codec.TypeDeleteOnClose, codec.NewList()))

// createNode creates a temporary destination that ends with the link, and returns its address.
func (l *link) createNode(n name) (string, error) {
	d, remove, err := l.session.connection.addresses.createTemporary(n)
	if err != nil {
		return "", err
	}
	l.onStop(remove)
	return d.String(), nil
}

func (l *link) sendFlow(drain bool) {
	l.session.sendFlow(codec.Flow{
		Handle: codec.Some(l.handle), DeliveryCount: codec.Some(l.count), LinkCredit: codec.Some(l.credit),
		Drain: drain,
	})
}

// fail detaches the link with an error. Its handle stays in use until the client answers.
func (l *link) fail(err error) {
	l.release(false)
	l.session.send(&codec.Detach{Handle: l.handle, Closed: true, Error: l.session.connection.describe(err)})
}

// detach handles the client's detach.
func (l *link) detach(d *codec.Detach) {
	role := l.role
	l.remove(d.Error.IsNull())
	if role == nil {
		return
	}
	var err error
	if consumer, ok := role.(*consumerLink); ok && d.Closed {
		err = consumer.source.unsubscribe()
	}
	l.session.send(&codec.Detach{Handle: l.handle, Closed: d.Closed, Error: l.session.connection.describe(err)})
}

func (l *link) remove(orderly bool) {
	l.release(orderly)
	delete(l.session.links, l.handle)
	l.session.connection.idleAccount.Release(handleCost)
}

func (l *link) release(orderly bool) {
	if role := l.role; role != nil {
		l.role = nil
		role.stop(orderly)
	}
	for _, cleanup := range l.cleanups {
		cleanup()
	}
	l.cleanups = nil
}
