package p2p

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/stubs"
)

// restarts is a stub's ICE restart state (RFC 8445 section 9). The initial offer is generation 0, and each restart
// begins a later generation. Only the goroutine of run uses this state.
type restarts struct {
	generation uint64 // generation of the newest offer
	open       bool   // this side sent the newest offer and has no answer yet
	ufrag      string // ICE username fragment of the current remote description
}

// Restart starts an ICE restart to look for other paths, if generation is newer than that of the last restart. If it is
// the same generation and the offer is unanswered, Restart resends the offer with the candidates gathered since.
// Otherwise it does nothing. Call it on the side that dialled, once the stub is live. The data channel stays open and
// loses no data.
func (s *Stub) Restart(generation uint64) {
	s.do(func() error {
		if err := s.restart(generation); err != nil {
			s.complain("restart", err)
		}
		return nil
	})
}

func (s *Stub) restart(generation uint64) error {
	switch {
	case !s.dials || !s.described || generation < s.restarts.generation:
		return nil
	case generation > s.restarts.generation:
		s.refreshServers()
		offer, err := s.connection.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
		if err != nil {
			return err
		}
		if err := s.connection.SetLocalDescription(offer); err != nil {
			return err
		}
		s.restarts.generation = generation
		s.restarts.open = true
	case !s.restarts.open:
		return nil
	}
	return s.endpoint.send(s.id, "reoffer", numbered(generation, s.connection.LocalDescription().SDP))
}

// renegotiated handles the offer or answer of an ICE restart. It ignores those of earlier generations.
func (s *Stub) renegotiated(kind, value string) error {
	generation, sdp, err := readNumbered(value)
	if err != nil {
		return err
	}
	mine := &s.restarts
	switch {
	case !s.described:
	case kind == "reanswer" && s.dials && mine.open && generation == mine.generation:
		mine.open = false
		return s.describe(webrtc.SDPTypeAnswer, sdp)
	case kind == "reoffer" && !s.dials && generation >= mine.generation:
		// A repeated offer means that the answer was lost. The offer may have more candidates this time.
		if generation > mine.generation {
			s.refreshServers()
		}
		if err := s.describe(webrtc.SDPTypeOffer, sdp); err != nil {
			return err
		}
		mine.generation = generation
		answer, err := s.connection.CreateAnswer(nil)
		if err != nil {
			return err
		}
		if err := s.connection.SetLocalDescription(answer); err != nil {
			return err
		}
		return s.endpoint.send(s.id, "reanswer", numbered(generation, s.connection.LocalDescription().SDP))
	}
	return nil
}

// refreshServers gives the connection the current STUN and TURN servers, because their credentials expire.
func (s *Stub) refreshServers() {
	c := s.endpoint.configuration()
	// Pion replaces its list without waiting for a gathering that has just begun to read it.
	isSame := func(a, b webrtc.ICEServer) bool { return reflect.DeepEqual(a, b) }
	if slices.EqualFunc(c.ICEServers, s.connection.GetConfiguration().ICEServers, isSame) {
		return
	}
	if err := s.connection.SetConfiguration(c); err != nil {
		s.complain("the node's ICE servers", err)
	}
}

// numbered encodes the value of a reoffer or reanswer signal: the generation, a line feed and the session description.
func numbered(generation uint64, sdp string) string {
	return strconv.FormatUint(generation, 10) + "\n" + sdp
}

func readNumbered(value string) (generation uint64, sdp string, err error) {
	number, sdp, _ := strings.Cut(value, "\n")
	generation, err = strconv.ParseUint(number, 10, 32)
	return generation, sdp, err
}

// The rate limit for a peer's signals on one connection: an initial burst, plus an allowance for each second.
const (
	signalsAtOnce    = maxCandidates
	signalsPerSecond = 4
)

// countSignal counts a signal and reports whether the peer is within the rate limit, which leaves room for restarts.
func (s *Stub) countSignal() (allowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signals++
	return s.signals <= signalsAtOnce+signalsPerSecond*int(time.Since(s.since)/time.Second)
}

// candidate handles an ICE candidate from the peer. A candidate that does not match the current remote description is
// queued until the next description, when flushCandidates adds or drops it.
func (s *Stub) candidate(value string) {
	var c webrtc.ICECandidateInit
	if err := json.Unmarshal([]byte(value), &c); err != nil {
		s.complain("candidate", err)
		return
	}
	if s.described && s.current(c) {
		s.addCandidate(c)
	} else if len(s.queued) < maxCandidates {
		s.queued = append(s.queued, c)
	}
}

// flushCandidates adds the queued candidates that match the current remote description, and drops the others.
func (s *Stub) flushCandidates() {
	queued := s.queued
	s.queued = nil
	for _, c := range queued {
		if s.current(c) {
			s.addCandidate(c)
		}
	}
}

// current reports whether c belongs to the current remote description. A candidate without a username fragment is
// assumed to.
func (s *Stub) current(c webrtc.ICECandidateInit) bool {
	return c.UsernameFragment == nil || *c.UsernameFragment == s.restarts.ufrag
}

// addCandidate adds c to the connection. An unusable candidate, such as a name that cannot be resolved, is only
// reported, because other candidates may work.
func (s *Stub) addCandidate(c webrtc.ICECandidateInit) {
	if err := s.connection.AddICECandidate(c); err != nil {
		s.complain("candidate", err)
	}
}

// ufragOf returns the ICE username fragment of a session description.
func ufragOf(sdp string) string {
	_, rest, _ := strings.Cut(sdp, "a=ice-ufrag:")
	ufrag, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(ufrag)
}

func (s *Stub) complain(what string, err error) {
	s.emit(stubs.Complained{Text: fmt.Sprintf("p2p: %s of %s: %v", what, s.id.peer, err)})
}
