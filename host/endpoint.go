package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// An Endpoint is one of a runtime's addresses. Read its messages with one of Listen, Messages and Receive. Unread
// messages are not acknowledged, which slows their senders down.
type Endpoint struct {
	runtime *Runtime
	address atomic.Pointer[address.Address] // changes only if the runtime guessed its domain wrong

	delivered      []*Message // messages delivered in the current step; only the loop uses it
	mailbox        mailbox
	receiver       receiver
	internal       bool                    // it is not the application's, so its senders get no direct connection
	lateAcks       bool                    // a layer acknowledges a message when its listener returns
	unacknowledged atomic.Pointer[Message] // with a store: the last result of Receive, until it is acknowledged

	closed chan struct{}
	once   sync.Once

	registrationKnown chan struct{}         // closed when the result of the registration is known
	refusal           atomic.Pointer[Error] // why the registration failed; nil if it has not
}

// acknowledgeHeld acknowledges the message that Receive returned last, if that is still due. It runs on the loop.
func (e *Endpoint) acknowledgeHeld(l *loop) {
	m := e.unacknowledged.Swap(nil)
	if m == nil {
		return
	}
	if !m.acknowledged.Swap(true) {
		(*ackMessage)(m).apply(l)
	}
}

func newEndpoint(r *Runtime, a address.Address) *Endpoint {
	e := &Endpoint{runtime: r, closed: make(chan struct{}), registrationKnown: make(chan struct{})}
	e.address.Store(&a)
	e.mailbox.ready = make(chan struct{}, 1)
	e.mailbox.senders = &r.workers.senders
	if r.options.Internal.Node == nil {
		e.mailbox.holdUp = &layer.HoldUpMonitor{After: afterFunc, Blocker: e.mailbox.blocker, Warn: e.warnOfHoldUp}
	}
	e.receiver.worker = worker{mailbox: &e.mailbox, manual: true}
	return e
}

func afterFunc(delay time.Duration, callback func()) (stop func()) {
	timer := time.AfterFunc(delay, callback)
	return func() { timer.Stop() }
}

func (e *Endpoint) warnOfHoldUp() {
	warning := layer.HeldUp{Subject: e.Address(), Option: "ListenOptions.Concurrency"}
	e.runtime.watchers.warnVisibly(warning.Error())
}

func (e *Endpoint) at() address.Address { return *e.address.Load() }

// Register adds an endpoint. name is a whole address, or the last part of hyperty://<domain>/<name>. If name ends in
// "/*", the endpoint gets the messages to all addresses below it that have no endpoint of their own. listener may be
// nil and set later. Register does not wait for the registry; see Endpoint.Ready.
func (r *Runtime) Register(name string, listener Listener) (*Endpoint, error) {
	return r.register(name, listener, false)
}

// registerInternal is Register for an endpoint that is not the application's.
func (r *Runtime) registerInternal(name string, listener Listener) (*Endpoint, error) {
	return r.register(name, listener, true)
}

func (r *Runtime) register(name string, listener Listener, internal bool) (*Endpoint, error) {
	a, err := readAddress(name, r.Domain())
	if err != nil {
		return nil, err
	}
	e := newEndpoint(r, a)
	e.internal = internal
	result := make(chan error, 1)
	queued := false
	if !r.closing.Load() {
		queued = r.inbox.put(registerInput{e, result})
	}
	if !queued {
		return nil, &Error{Code: Closed, To: a.String()}
	}
	select {
	case err = <-result:
	case <-r.done:
		err = &Error{Code: Closed, To: a.String()}
	}
	if err != nil {
		return nil, err
	}
	if listener != nil {
		e.Listen(listener)
	}
	return e, nil
}

// registerInput asks the loop to add an endpoint.
type registerInput struct {
	endpoint *Endpoint
	result   chan error
}

func (in registerInput) apply(l *loop) {
	if err := l.endpoints.register(in.endpoint); err != nil {
		in.result <- err
	}
	close(in.result)
}

// unregisterInput asks the loop to remove an endpoint.
type unregisterInput struct{ endpoint *Endpoint }

func (in unregisterInput) apply(l *loop) {
	e := in.endpoint
	if l.endpoints.get(e.at()) != e {
		return
	}
	e.acknowledgeHeld(l)
	l.endpoints.sendHeldAcks()
	l.tell(&engine.EndpointUnregistered{Address: e.at()})
	l.endpoints.remove(e)
}

// Address returns the address at which others reach this endpoint.
func (e *Endpoint) Address() string { return e.at().String() }

// Close removes the endpoint. The runtime's own endpoint closes only with the runtime.
func (e *Endpoint) Close() {
	if e != e.runtime.own {
		e.end()
		e.runtime.inbox.put(unregisterInput{e})
	}
}

func (e *Endpoint) end() {
	e.once.Do(func() {
		close(e.closed)
		e.receiver.retire(&e.runtime.workers)
	})
}

// closedError returns the error of a closed endpoint. Its cause is the refused registration, if there was one.
func (e *Endpoint) closedError() error {
	err := &Error{Code: Closed, To: e.Address()}
	if refusal := e.refusal.Load(); refusal != nil {
		err.Err = refusal
	}
	return err
}

// Registered waits until the registry has this address, or the name that it is below. Unlike Ready, it keeps waiting
// when the connection to the node fails.
//
// The error is an *Error: NameTaken if another runtime owns the name, TooMany if this one has too many endpoints,
// Refused if the node of the address's domain may not be used, and UnsupportedAddress for a wildcard that is not below
// a name, or an address of a node or another runtime.
func (e *Endpoint) Registered(ctx context.Context) error {
	select {
	case <-e.registrationKnown:
	case <-e.closed:
	case <-ctx.Done():
		return e.runtime.waitError(ctx)
	}
	if refusal := e.refusal.Load(); refusal != nil {
		return refusal
	}
	if isClosed(e.closed) {
		return e.closedError()
	}
	return nil
}

// setRegistration records the result of the endpoint's registration; nil means success. It runs on the loop.
func (e *Endpoint) setRegistration(refusal *Error) {
	e.refusal.Store(refusal)
	if !isClosed(e.registrationKnown) {
		close(e.registrationKnown)
	}
}

// push moves the messages of the current step to the mailbox. It runs on the loop.
func (e *Endpoint) push() {
	e.mailbox.push(e.delivered)
	clear(e.delivered)
	e.delivered = e.delivered[:0]
}

// acknowledge acknowledges a message, at most once. With a store it blocks until the acknowledgement is stored, so that
// a crash repeats only the message that was being handled. It must not be called on the loop.
func (e *Endpoint) acknowledge(m *Message) {
	if m.acknowledged.Swap(true) {
		return
	}
	if e.runtime.options.Store == "" {
		if e.holdsAck(m) {
			e.runtime.inbox.putDeferred((*requestBegun)(m))
		} else {
			e.runtime.inbox.putDeferred((*ackMessage)(m))
		}
		return
	}
	stored := make(chan struct{})
	if e.runtime.inbox.put(ackInput{m, stored}) {
		select {
		case <-stored:
		case <-e.runtime.done:
		}
	}
}

// acknowledgePrevious acknowledges the message that Receive returned last, if that is still due.
func (e *Endpoint) acknowledgePrevious() {
	m := e.unacknowledged.Swap(nil)
	if m != nil {
		e.acknowledge(m)
	}
}

// ackMessage is the input that acknowledges a message when no caller waits for the store.
type ackMessage Message

func (m *ackMessage) apply(l *loop) {
	if m.generation == l.generation {
		l.tell(&m.delivery)
	}
}

// ackInput is the input that acknowledges a message when the caller waits for the store.
type ackInput struct {
	message *Message
	stored  chan struct{} // closed when the acknowledgement is stored
}

func (in ackInput) apply(l *loop) {
	if in.message.generation != l.generation {
		close(in.stored)
		return
	}
	l.tell(&in.message.delivery)
	l.persistence.whenStored(func() { close(in.stored) })
}

// Registered is Endpoint.Registered for the runtime's own address.
func (r *Runtime) Registered(ctx context.Context) error { return r.own.Registered(ctx) }
