package p2p

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/runtime/address"
)

// longEnough is how long an attempt must have run for its end to count as a failure. A shorter attempt was probably
// replaced, as when both sides offer at once, or ended because the program exited.
const longEnough = 4 * time.Second

// maxFailures is how many peers' failures an endpoint remembers.
const maxFailures = 256

// observer records the signals and the selected candidate pair of one attempt, to explain a failure or tell whether
// TURN is in use. It is safe for concurrent use.
type observer struct {
	mu       sync.Mutex
	seen     evidence
	selected *webrtc.ICECandidatePair
	over     bool // the attempt has succeeded or ended, so failure no longer changes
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
	o.selected = pair
	o.seen.pathFound = true
}

func (o *observer) succeeded() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.over = true
}

// ended marks the attempt as over and returns its diagnosis. It returns nil if the attempt was already over, or was
// neither refused nor exhausted. exhausted means that the attempt had enough time to find a path.
func (o *observer) ended(exhausted bool) *Failure {
	o.mu.Lock()
	defer o.mu.Unlock()
	failed := !o.over && (exhausted || o.seen.refused)
	o.over = true
	if !failed {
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
	local := o.selected.Local
	remote := o.selected.Remote
	// Compare addresses instead of types: the peer's relay address has type prflx if a packet from it arrived before
	// its signal.
	signalled := func(c candidate) bool {
		return c.ip.String() == remote.Address && c.port == strconv.Itoa(int(remote.Port))
	}
	return local.Typ == webrtc.ICECandidateTypeRelay || slices.ContainsFunc(o.seen.remote.ofKind("relay"), signalled)
}

// Failure returns why a stub that is closed or has failed never became live. It returns nil for other stubs, and for an
// attempt that the peer did not refuse and that ended early or for a reason other than the network.
func (s *Stub) Failure() *Failure {
	s.observer.mu.Lock()
	defer s.observer.mu.Unlock()
	return s.observer.failure
}

// conclude records the diagnosis, if any, when the attempt ends. broken means that the cause was not the network.
func (s *Stub) conclude(broken bool) {
	if s.extra != nil {
		return // the first connection has shown that there is a path
	}
	failure := s.observer.ended(!broken && time.Since(s.since) >= longEnough)
	if failure != nil {
		s.endpoint.setFailure(s.id.peer, new(*failure))
	}
}

// setFailure records how the last attempt to connect to peer ended; nil means success. A full table evicts an arbitrary
// entry.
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

// Failure returns why the last attempt to connect to peer failed, or nil if none has failed since the last success.
func (e *Endpoint) Failure(peer address.Address) *Failure {
	e.mu.Lock()
	defer e.mu.Unlock()
	if failure := e.failures[peer]; failure != nil {
		return new(*failure)
	}
	return nil
}

// UsesTURN reports whether the packets of this connection pass through a TURN server. If only the peer uses
// one, that is known once its candidate has arrived, which can be just after the stub became live.
func (s *Stub) UsesTURN() bool { return s.observer.usesTURN() }
