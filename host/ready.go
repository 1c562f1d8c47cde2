package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/stubs"
)

// Ready waits until the node has accepted the runtime and others can reach its own address. See Endpoint.Ready.
func (r *Runtime) Ready(ctx context.Context) error { return r.own.Ready(ctx) }

// Ready waits until the node has accepted the runtime and others can reach this endpoint. It may be called again.
//
// Ready fails as soon as the cause is known: with the errors of Registered, with Unauthorized if the login is refused,
// and with Superseded if another program took over the key. If ctx expires while the node is unreachable, the error is
// NoMessageNode and names the URL; the runtime keeps trying to connect.
func (e *Endpoint) Ready(ctx context.Context) error {
	for claimed := e.registrationKnown; ; {
		if isClosed(e.registrationKnown) {
			claimed = nil
		}
		changed := e.runtime.links.changed()
		domain := cmp.Or(e.at().Domain(), e.runtime.Domain())
		link := e.runtime.links.get(domain)
		if refusal := cmp.Or(e.refusal.Load(), link.refusal); refusal != nil {
			return refusal
		}
		switch {
		case isClosed(e.closed):
			return e.closedError()
		case link.open && claimed == nil:
			return nil
		case !link.open && errors.Is(ctx.Err(), context.DeadlineExceeded):
			cause := cmp.Or(link.err, fmt.Errorf("no response from %s", e.runtime.nodeURL(domain)))
			return &Error{Code: NoMessageNode, Err: fmt.Errorf("%w (%w)", cause, ctx.Err())}
		case ctx.Err() != nil:
			err := contextError(ctx)
			err.Maybe = false
			return err
		}
		select {
		case <-claimed:
		case <-changed:
		case <-e.closed:
		case <-ctx.Done():
		}
	}
}

// linkState is the state of the connection to one node.
type linkState struct {
	open    bool   // the node has accepted the runtime
	dropped bool   // this runtime gave the connection up
	err     error  // why the last attempt or connection ended
	refusal *Error // set if waiting is unlikely to help
}

// linkLost describes a connection to the node at url that ended or could not be made.
func linkLost(url string, c stubs.Changed) linkState {
	s := linkState{err: c.Err}
	switch c.Reason {
	case "lost", "superseded", "too-slow", "too-big", "node-closed", "login-ended":
		s.err = fmt.Errorf("the connection to %s ended: %w", url, c.Err)
	}
	switch {
	case errors.Is(c.Err, stubs.ErrUnauthorized):
		s.refusal = &Error{Code: Unauthorized, Err: s.err}
	case errors.Is(c.Err, stubs.ErrConnectionLimit):
		s.refusal = &Error{Code: TooMany, Err: s.err}
	case c.Reason == "superseded":
		s.refusal = &Error{Code: Superseded}
	case c.Reason == "wrong-domain":
		s.refusal = &Error{Code: BadOption, Err: s.err}
	case c.Status == stubs.Failed:
		s.refusal = &Error{Code: NoMessageNode, Err: s.err}
	}
	return s
}

// setLink records the state of the connection to a node. It notifies the layers when the connection to the runtime's
// own node opens or ends.
func (r *Runtime) setLink(domain string, state linkState) {
	was := r.links.get(domain).open
	r.links.set(domain, state)
	wasOpening := false // the node may have served requests on a connection that never opened
	if domain == r.domain && (state.open || state.dropped || state.err != nil) {
		wasOpening = r.layers.port.opening.Swap(false)
	}
	switch {
	case domain != r.domain || state.open == was && !wasOpening:
	case state.open:
		r.layers.port.changed(layer.Up)
	default:
		r.layers.port.changed(layer.Down)
	}
}

// dropLink records the end of a socket that this runtime has closed or replaced, because its stub reports neither. A
// connection that had already ended keeps its error.
func (r *Runtime) dropLink(domain string) {
	opening := domain == r.domain && r.layers.port.opening.Load()
	if opening || r.links.get(domain).open {
		r.setLink(domain, linkState{dropped: true})
	}
}

// linkStates holds the state of each node connection, so that goroutines that do not own the loop can read it.
type linkStates struct {
	mu       sync.Mutex
	byDomain map[string]linkState
	change   chan struct{}
}

func (s *linkStates) get(domain string) linkState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byDomain[domain]
}

// changed returns a channel that is closed by the next call of set.
func (s *linkStates) changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.change == nil {
		s.change = make(chan struct{})
	}
	return s.change
}

func (s *linkStates) set(domain string, state linkState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byDomain == nil {
		s.byDomain = map[string]linkState{}
	}
	s.byDomain[domain] = state
	if !state.open && state.err == nil {
		delete(s.byDomain, domain)
	}
	if s.change != nil {
		close(s.change)
		s.change = nil
	}
}
