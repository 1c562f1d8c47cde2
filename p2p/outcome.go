package p2p

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/runtime/address"
)

// longEnough is how long an attempt must have run for its end to be a failure. Shorter ones are merely replaced, as
// when both sides offer at once, or are ended by a program that exits.
const longEnough = 4 * time.Second

// maxFailures is how many peers' failures an endpoint remembers.
const maxFailures = 256

// observer follows one attempt, to say afterwards why it failed or which path it took. It is safe for concurrent use.
type observer struct {
	mu       sync.Mutex
	seen     evidence
	selected *webrtc.ICECandidatePair
	over     bool // the attempt has succeeded, or failure is final
	failure  *Failure
}

func (o *observer) configured(c webrtc.Configuration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, server := range c.ICEServers {
		o.seen.servers = append(o.seen.servers, server.URLs...)
	}
	o.seen.relayOnly = c.ICETransportPolicy == webrtc.ICETransportPolicyRelay
}

func (o *observer) sent(signal string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.local = o.seen.local.with(signal)
}

func (o *observer) received(kind, signal string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.refused = o.seen.refused || kind == "refuse"
	o.seen.answered = true
	o.seen.remote = o.seen.remote.with(signal)
}

func (o *observer) pairSelected(pair *webrtc.ICECandidatePair) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.selected, o.seen.pathFound = pair, true
}

func (o *observer) succeeded() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.over = true
}

// ended returns the failure, the first time only. exhausted says that the attempt had the time to find a path.
func (o *observer) ended(exhausted bool) *Failure {
	o.mu.Lock()
	defer o.mu.Unlock()
	failed := !o.over && (exhausted || o.seen.refused)
	if o.over = true; !failed {
		return nil
	}
	o.failure = o.seen.diagnose()
	return o.failure
}

func (o *observer) usesTURN() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.selected == nil {
		return false
	}
	local, remote := o.selected.Local, o.selected.Remote
	// The peer's relayed address counts as prflx if a packet from it came before its signal.
	signalled := func(c candidate) bool {
		return c.ip.String() == remote.Address && c.port == strconv.Itoa(int(remote.Port))
	}
	return local.Typ == webrtc.ICECandidateTypeRelay || slices.ContainsFunc(o.seen.remote.ofKind("relay"), signalled)
}

// Failure says why a stub that is closed or has failed never became live. It is nil for other stubs, and for an attempt
// that was ended early.
func (s *Stub) Failure() *Failure {
	s.observer.mu.Lock()
	defer s.observer.mu.Unlock()
	return s.observer.failure
}

// conclude is called when the attempt ends. broken says that it did so for a reason other than the network.
func (s *Stub) conclude(broken bool) {
	if failure := s.observer.ended(!broken && time.Since(s.since) >= longEnough); failure != nil {
		s.endpoint.setFailure(s.id.peer, new(*failure))
	}
}

// setFailure records how the last attempt to a peer ended; nil is a success.
func (e *Endpoint) setFailure(peer address.Address, failure *Failure) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.failures, peer)
	if failure == nil {
		return
	}
	for other := range e.failures {
		if len(e.failures) < maxFailures {
			break
		}
		delete(e.failures, other)
	}
	e.failures[peer] = failure
}

// Failure says why the last attempt to connect to a peer failed. It is nil if none has since the last success.
func (e *Endpoint) Failure(peer address.Address) *Failure {
	e.mu.Lock()
	defer e.mu.Unlock()
	if failure := e.failures[peer]; failure != nil {
		return new(*failure)
	}
	return nil
}

// UsesTURN reports whether the packets of this connection pass through a TURN server.
func (s *Stub) UsesTURN() bool { return s.observer.usesTURN() }
