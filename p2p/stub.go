package p2p

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/stubs"
)

// Both sides use a fixed channelID and channelLabel. The channel therefore needs no in-band negotiation, and both sides
// may send as soon as it opens.
const (
	channelID    = 0
	channelLabel = "hyroute"
)

// Stub is one connection attempt to a peer, and the connection that results. It implements stubs.Stub, ignores handles,
// and cannot reconnect.
type Stub struct {
	endpoint *Endpoint
	id       attemptOf
	dials    bool // this side sends the offer
	sink     func(stubs.Event)
	offer    string        // the peer's offer, if this side answers
	early    []string      // candidates that arrived before the stub was created
	refusal  stubs.Changed // if its Status is Failed, run reports it and does not connect

	first *Stub  // the stub that the core knows: this one, unless it is an extra connection
	extra *extra // set if this stub is an extra connection

	sender    atomic.Pointer[sender] // from the peer's offer or answer
	observer  observer
	datagrams datagramChannel

	work      chan struct{} // signals that inbox is not empty
	low       chan struct{} // signals that the buffered amount fell to its threshold
	closing   chan struct{} // closed by Close
	closeOnce sync.Once
	done      chan struct{}
	readEnded chan struct{} // closed when the reader exits; nil until the channel opens

	// Only the goroutine of run uses these fields.
	connection *webrtc.PeerConnection
	described  bool                      // the remote description is set
	queued     []webrtc.ICECandidateInit // candidates that wait for their remote description
	restarts   restarts
	extras     extras

	emitting sync.Mutex // serializes calls of the sink

	mu      sync.Mutex
	inbox   []func() error // work queue of run; an error ends the stub
	signals int            // number of signals received
	since   time.Time      // when the stub was created
	flow    flow
	bulk    bulk
	reports bool                // events may still go to the sink
	leaving *webrtc.DataChannel // the channel to flush, if it was live when Close was called
}

// sender is what a node has verified about a peer.
type sender struct {
	user string
	info []byte // JSON, or nil
}

func newSender(user, info string) sender {
	if info == "" {
		return sender{user: user}
	}
	return sender{user, []byte(info)}
}

func (s *Stub) verified() sender {
	if known := s.sender.Load(); known != nil {
		return *known
	}
	return sender{}
}

// SetInfo replaces the Info of the frames that follow, because the peer has a new token.
func (s *Stub) SetInfo(info string) { s.sender.Store(new(newSender(s.User(), info))) }

// User returns the peer's verified user, or "" if the peer is anonymous. The user is known once the stub is live.
func (s *Stub) User() string { return s.verified().user }

// Done returns a channel that is closed once the stub's goroutines and connection are gone, after Close or a failure.
func (s *Stub) Done() <-chan struct{} { return s.done }

func (s *Stub) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// live reports whether the data channel is open.
func (s *Stub) live() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flow.channel != nil
}

// Break closes the connection abruptly, and the stub reports it as lost. Endpoint.Revoke, tests and demos use it.
func (s *Stub) Break() {
	s.do(func() error {
		if s.connection == nil {
			return nil
		}
		s.endpoint.beforeClose()
		return s.connection.Close()
	})
}

func (s *Stub) emit(e stubs.Event) {
	s.mu.Lock()
	reports := s.reports
	s.mu.Unlock()
	if !reports {
		return
	}
	s.emitting.Lock()
	defer s.emitting.Unlock()
	s.sink(e)
}

// do queues f for the goroutine of run. It never blocks, because pion's callbacks may call it while they hold locks.
func (s *Stub) do(f func() error) {
	s.mu.Lock()
	s.inbox = append(s.inbox, f)
	s.mu.Unlock()
	select {
	case s.work <- struct{}{}:
	default:
	}
}

// ended is an error that ends a stub. Its reason becomes the Reason of the last Changed event.
type ended struct {
	reason string
	err    error
}

func (e *ended) Error() string { return e.reason + ": " + e.err.Error() }

// run sets up the connection, executes queued work until the stub ends, and then closes the connection.
func (s *Stub) run() {
	defer close(s.done)
	s.emit(stubs.Changed{Status: stubs.Created})
	if s.refusal.Status == stubs.Failed {
		s.conclude(true)
		s.emit(s.refusal)
		return
	}
	s.emit(stubs.Changed{Status: stubs.InProgress})
	err := s.setUp()
	for err == nil {
		err = s.turn()
	}
	s.mu.Lock()
	wasLive := s.flow.channel != nil
	s.flow.channel = nil
	s.mu.Unlock()
	s.flush()
	s.extras.closeAll()
	if s.connection != nil {
		s.endpoint.beforeClose()
		// An error here only means that some part was already closed.
		_ = s.connection.GracefulClose()
	}
	// Report the received frames of all connections before the final state.
	if s.readEnded != nil {
		<-s.readEnded
	}
	s.extras.wait()
	if !errors.Is(err, errClosing) {
		over := overBecause(err, wasLive)
		s.conclude(over.Reason != "ice-failed")
		s.emit(over)
	}
	s.endpoint.forget(s)
}

var errClosing = errors.New("p2p: closing")

// overBecause returns the final Changed event of a stub that err has ended.
func overBecause(err error, wasLive bool) stubs.Changed {
	c := stubs.Changed{Status: stubs.Failed, Reason: "set-up", Err: err}
	if wasLive {
		c.Status = stubs.Disconnected
	}
	var e *ended
	if errors.As(err, &e) {
		c.Reason = e.reason
	}
	return c
}

// turn is one iteration of the loop in run: it waits for work and executes it.
func (s *Stub) turn() error {
	select {
	case <-s.closing:
		return errClosing
	case <-s.low:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.flow.fell(&s.bulk, s.sink)
		return nil
	case <-s.work:
	}
	s.mu.Lock()
	list := s.inbox
	s.inbox = nil
	s.mu.Unlock()
	for _, f := range list {
		select {
		case <-s.closing:
			return errClosing
		default:
		}
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// setUp creates the peer connection and sends the offer or answer.
func (s *Stub) setUp() error {
	if !s.endpoint.awaitServers(s.closing) {
		return errClosing
	}
	configuration := s.endpoint.configuration()
	if s.extra != nil && !s.first.UsesTURN() {
		configuration.ICEServers = withoutTURN(configuration.ICEServers)
	}
	var err error
	s.connection, err = s.endpoint.api.NewPeerConnection(configuration)
	if err != nil && len(configuration.ICEServers) > 0 {
		s.emit(stubs.Complained{Text: "p2p: the node's ICE servers cannot be used: " + err.Error()})
		configuration.ICEServers = nil
		s.connection, err = s.endpoint.api.NewPeerConnection(configuration)
	}
	if err != nil {
		return err
	}
	s.observer.configured(configuration)
	s.connection.SCTP().Transport().ICETransport().OnSelectedCandidatePairChange(s.observer.pairSelected)
	if err := s.openChannel(); err != nil {
		return err
	}
	if s.extra == nil {
		s.connection.OnDataChannel(func(channel *webrtc.DataChannel) { s.datagrams.accept(s, channel) })
	}
	s.connection.OnICECandidate(func(c *webrtc.ICECandidate) {
		if c == nil {
			return
		}
		s.do(func() error { return s.sendCandidate(c.ToJSON()) })
	})
	s.connection.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		switch state {
		case webrtc.PeerConnectionStateFailed:
			s.do(func() error { return &ended{"ice-failed", errors.New("p2p: no path to the peer")} })
		case webrtc.PeerConnectionStateClosed:
			s.do(func() error { return &ended{"closed", errors.New("p2p: the peer closed the connection")} })
		}
	})
	for _, c := range s.early {
		s.observer.received("candidate", c)
		s.candidate(c)
	}
	if s.dials {
		return s.sendOffer()
	}
	return s.sendAnswer()
}

func (s *Stub) sendOffer() error {
	offer, err := s.connection.CreateOffer(nil)
	if err != nil {
		return err
	}
	if err := s.connection.SetLocalDescription(offer); err != nil {
		return err
	}
	return s.send("offer", offer.SDP)
}

func (s *Stub) sendAnswer() error {
	s.observer.received("offer", s.offer)
	if err := s.describe(webrtc.SDPTypeOffer, s.offer); err != nil {
		return err
	}
	answer, err := s.connection.CreateAnswer(nil)
	if err != nil {
		return err
	}
	if err := s.connection.SetLocalDescription(answer); err != nil {
		return err
	}
	return s.send("answer", answer.SDP)
}

// Repeat resends the offer or answer, with the candidates gathered since, in case the earlier signals were lost. It
// does nothing if the stub is live.
func (s *Stub) Repeat() {
	s.do(func() error {
		d := s.connection.LocalDescription()
		if s.live() || d == nil {
			return nil
		}
		return s.send(d.Type.String(), d.SDP)
	})
}

func (s *Stub) sendCandidate(c webrtc.ICECandidateInit) error {
	if d := s.connection.LocalDescription(); d != nil {
		ufrag := ufragOf(d.SDP)
		c.UsernameFragment = &ufrag
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return s.send("candidate", string(text))
}

// send sends a signal to the peer. A failure ends an attempt, but is ignored once the connection is live.
func (s *Stub) send(kind, value string) error {
	select {
	case <-s.closing: // a late offer would make a peer that is also dialling abandon its own attempt
		return errClosing
	default:
	}
	s.observer.sent(value)
	err := s.signal(kind, value)
	if err != nil && !s.live() {
		return &ended{"no-signalling", err}
	}
	return nil
}

// signal wraps the signal of an extra connection in one of the first, and announces the limit on extra ones.
func (s *Stub) signal(kind, value string) error {
	if s.extra != nil {
		return s.first.extras.signal(s.extra.extraID, kind, value)
	}
	if kind == "offer" || kind == "answer" {
		value = announce(value+takesDatagrams, s.endpoint.options.ConnectionsPerPeer)
	}
	return s.endpoint.send(s.id, kind, value)
}

// signalled handles a signal from the peer for this attempt. It drops signals that exceed the rate limit.
func (s *Stub) signalled(kind, value string) {
	allowed := s.countSignal()
	if !allowed {
		return
	}
	s.observer.received(kind, value)
	s.do(func() error {
		switch kind {
		case "candidate":
			s.candidate(value)
		case "answer":
			if s.dials && !s.described { // a second answer changes nothing
				return s.describe(webrtc.SDPTypeAnswer, value)
			}
		case "reoffer", "reanswer":
			if err := s.renegotiated(kind, value); err != nil {
				s.complain(kind, err)
			}
		}
		return nil
	})
}

// describe sets the remote description, and then adds the candidates that arrived before it.
func (s *Stub) describe(kind webrtc.SDPType, sdp string) error {
	if err := s.connection.SetRemoteDescription(webrtc.SessionDescription{Type: kind, SDP: sdp}); err != nil {
		return &ended{"bad-description", fmt.Errorf("p2p: the %s of %s: %w", kind, s.id.peer, err)}
	}
	if !s.described && s.extra == nil {
		s.bulk.allow(min(limitOf(sdp), s.endpoint.options.ConnectionsPerPeer))
		if strings.Contains(sdp, takesDatagrams) {
			s.datagrams.allow()
		}
	}
	s.described = true
	s.restarts.ufrag = ufragOf(sdp)
	s.flushCandidates()
	return nil
}
