package layertest

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/runtime/frame"
)

// An action is something that the layer did.
type action struct {
	fields Fields
	body   []byte
	settle func(*layer.Incoming, error) // of a request or a send
}

// A Port is a layer.Port that records what its layer does. It belongs in a synctest bubble, whose clock it uses.
type Port struct {
	ctx     context.Context
	flushes *layer.Flushes
	lanes   layer.Lanes

	mu        sync.Mutex
	node      layer.Node
	hasRules  bool
	datagrams bool
	link      link
	actions   []*action
	rules     []Fields // the auto steps so far
	bindings  bindings
	endpoints map[string]*endpoint
	watchers  map[*func(layer.Change)]bool
}

// Event records that the layer has told the application something.
func (p *Port) Event(name string, fields Fields) {
	fields["event"] = name
	p.record(&action{fields: fields})
}

// record keeps an action for the current step, unless a rule answers it.
func (p *Port) record(a *action) {
	if err := json.Unmarshal(marshal(a.fields), &a.fields); err != nil {
		panic(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, rule := range slices.Backward(p.rules) {
		if !a.matches(rule.object("auto"), p.bindings) {
			continue
		}
		if rule["off"] == true {
			break
		}
		p.After(time.Duration(rule.Int("delay"))*time.Millisecond, func() { a.answer(rule) })
		return
	}
	p.actions = append(p.actions, a)
}

// Self is the same in every trace.
func (p *Port) Self() layer.Self {
	const me = "://example.com/me"
	return layer.Self{Runtime: "runtime" + me, Address: "hyperty" + me, Domain: "example.com", Run: "run"}
}

// Node follows the steps change and renewable.
func (p *Port) Node() layer.Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.node
}

// Ready waits until the node is up, or has revoked the login.
func (p *Port) Ready(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	defer p.Watch(func(layer.Change) {
		select {
		case changed <- struct{}{}:
		default:
		}
	})()
	for node := p.Node(); !node.Connected; node = p.Node() {
		if node.Err != nil {
			return node.Err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return &layer.Error{Code: layer.NoMessageNode}
		}
	}
	return nil
}

// Watch subscribes to the step change.
func (p *Port) Watch(callback func(layer.Change)) (stop func()) {
	p.locked(func() { p.watchers[&callback] = true })
	return func() { p.locked(func() { delete(p.watchers, &callback) }) }
}

// Open makes an endpoint for the step deliver.
func (p *Port) Open(address string) (layer.Endpoint, error) {
	e := &endpoint{port: p, address: address}
	p.locked(func() { p.endpoints[address] = e })
	return e, nil
}

// Request waits for the step answer. It has no timeout of its own.
func (p *Port) Request(ctx context.Context, m layer.Outgoing) func() (*layer.Incoming, error) {
	var answer *layer.Incoming
	var failure error
	settled := make(chan struct{})
	p.post("request", m, func(in *layer.Incoming, err error) {
		answer = in
		failure = err
		close(settled)
	})
	return func() (*layer.Incoming, error) {
		select {
		case <-settled:
			return answer, failure
		case <-ctx.Done():
			return nil, layer.WaitError(ctx, p)
		case <-p.ctx.Done():
			return nil, &layer.Error{Code: layer.Closed, Maybe: true}
		}
	}
}

// Send is like Request. A message leaves when it is settled.
func (p *Port) Send(m layer.Outgoing, done func(error)) {
	p.post("send", m, func(_ *layer.Incoming, err error) {
		if m.Left != nil && err == nil {
			m.Left(true)
		}
		if m.Took != nil && err == nil {
			m.Took("direct")
		}
		done(err)
	})
}

func (p *Port) post(kind string, m layer.Outgoing, settle func(*layer.Incoming, error)) {
	fields := Fields{kind: m.To, "from": m.From, "relayOnly": m.RelayOnly, "control": m.Control, "lane": m.Lane}
	fields["lazy"] = m.Lazy
	p.record(&action{fields: fields, body: slices.Concat(m.Body, m.Tail), settle: settle})
}

// RenewLogin succeeds after the step renewable.
func (p *Port) RenewLogin(context.Context, time.Time) bool { return p.Node().Renewable }

// Now returns the virtual time.
func (p *Port) Now() time.Time { return time.Now() }

// WithDeadline gives ctx a deadline in virtual time, unless it has one.
func (p *Port) WithDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, layer.DefaultTimeout)
}

// Until is time.Until.
func (*Port) Until(deadline time.Time) time.Duration { return time.Until(deadline) }

// After sets a timer in virtual time.
func (p *Port) After(delay time.Duration, callback func()) (stop func()) {
	timer := time.AfterFunc(delay, func() {
		if p.ctx.Err() == nil {
			callback()
		}
	})
	return func() { timer.Stop() }
}

// LearnPrekey does nothing, because traces have no encryption.
func (p *Port) LearnPrekey(_, _ string) {}

// HasRulesFor is true after the step "rules".
func (p *Port) HasRulesFor(string) (has bool) {
	p.locked(func() { has = p.hasRules })
	return has
}

// Feeds returns nil, because traces have no socket.
func (p *Port) Feeds() layer.Feeds { return nil }

// Flushes is as in a runtime.
func (p *Port) Flushes() *layer.Flushes { return p.flushes }

// Lanes is as in a runtime.
func (p *Port) Lanes() *layer.Lanes { return &p.lanes }

// A link is the socket as the step "link" describes it.
type link struct {
	roundTrip   time.Duration
	movingUntil time.Time
}

// Progress follows the step "link".
func (p *Port) Progress() pacing.Progress {
	progress := pacing.Unmeasured
	p.locked(func() {
		progress.RoundTrip = p.link.roundTrip
		progress.MovedAt = p.link.movingUntil
	})
	if now := p.Now(); now.Before(progress.MovedAt) {
		progress.MovedAt = now
		progress.Limit = 8 << 10
	}
	return progress
}

// Warn records a warning.
func (p *Port) Warn(problem error) { p.record(&action{fields: Fields{"warning": problem.Error()}}) }

// Context ends with the step close, or with the trace.
func (p *Port) Context() context.Context { return p.ctx }

func (p *Port) locked(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// An endpoint runs its listener as the host does. The port's lock guards it.
type endpoint struct {
	port    *Port
	address string
	receive func(*layer.Incoming)
	idle    bool // it has a listener, which is not running
	waiting []*layer.Incoming
}

func (e *endpoint) Address() string { return e.address }

func (e *endpoint) Close() {
	e.port.locked(func() {
		delete(e.port.endpoints, e.address)
		e.waiting = nil
	})
}

func (e *endpoint) Listen(receive func(*layer.Incoming)) {
	e.port.locked(func() {
		e.receive = receive
		e.idle = true
		e.dispatch()
	})
}

// AcknowledgeLate does nothing, because traces have no sessions.
func (*endpoint) AcknowledgeLate() {}

func (e *endpoint) dispatch() {
	if !e.idle || len(e.waiting) == 0 {
		return
	}
	m := e.waiting[0]
	e.waiting = e.waiting[1:]
	e.idle = false
	go func() {
		e.receive(m)
		e.port.locked(func() {
			e.idle = true
			e.dispatch()
		})
	}()
}

// SendDatagrams records datagrams without their tags, once the step "datagram" has shown a direct connection.
func (p *Port) SendDatagrams(peer string, datagrams [][]byte) (sent bool) {
	p.locked(func() { sent = p.datagrams })
	if !sent {
		return false
	}
	for _, datagram := range datagrams {
		_, size := frame.Varint(datagram)
		p.record(&action{fields: Fields{"datagram": peer}, body: datagram[size:]})
	}
	return true
}
