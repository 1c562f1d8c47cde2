package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// peerConn is the signalling state machine of the direct connection to one runtime.
type peerConn struct {
	timer // the deadline, or the next retransmission of an offer or ICE restart request
	table *peerTable

	peer       address.Address
	phase      peerPhase
	sentTo     bool // this runtime has had messages for the peer that may use a direct connection
	awaitsNode bool // dial as soon as the peer's node is connected
	backlog    peerBacklog

	// A direct connection reveals this runtime's IP addresses, so only a trusted peer gets one by default.
	trusted bool      // the application has sent to the peer, or a listener has accepted a message from it
	held    heldOffer // the latest offer that came before the peer was trusted

	// The following fields describe the current connection attempt.
	attempt     uint64
	stub        uint64
	deadline    uint64 // for connecting, or for an ICE restart
	tries       uint64 // number of offers or restart requests sent
	offerDue    bool   // an offer is to be sent at the end of this Step
	offerer     bool   // this side made the first offer, so it also makes the offers for ICE restarts
	upSince     uint64
	advertised  int    // number of local names sent to the peer
	generation  uint64 // number of ICE restarts
	restartedAt uint64

	// The following fields describe earlier attempts.
	ended    []uint64 // IDs of recently ended attempts, oldest first; a late offer for one is answered with "bye"
	failures uint64   // consecutive failures, for the backoff
	retryAt  uint64   // earliest time of the next attempt
	refused  bool     // the backoff follows a refusal, so nothing shortens it
	noPath   noPathPause
}

// heldOffer is an offer that waits for its peer to be trusted. An offer travels beside the peer's first message, and so
// often arrives before a listener has accepted that.
type heldOffer struct {
	attempt uint64 // 0 if there is no offer
	until   uint64 // end of the peer's wait for an answer; afterwards this side has to dial
}

const maxEndedAttempts = 4

type peerPhase uint8

const (
	idle peerPhase = iota
	dialing
	answering
	connected
)

func (p *peerConn) mark() { p.table.changes.Mark(p.id, p) }

// usable reports whether the session layer has validated a direct path.
func (p *peerConn) usable() bool {
	_, usable, _ := p.table.sessions.Channels(p.peer)
	return usable
}

// expected reports whether a connection exists, is being set up, or will be dialled once the node is connected.
func (p *peerConn) expected() bool { return p.phase != idle || p.awaitsNode }

// connectFor dials for a message, unless the peer has said that its run has no WebRTC. A message that must not use the
// relay dials anyway, because no hello would tell of the peer's next run.
func (p *peerConn) connectFor(m *message, r *resolver.Route) {
	if !m.automatic {
		p.trust()
	}
	if r.Only || !p.table.sessions.RelayOnly(p.peer) {
		p.connect()
	}
}

// trust lets the peer have a direct connection, and takes up its held offer.
func (p *peerConn) trust() {
	t := p.table
	p.trusted = true
	offer := p.held
	if offer.attempt == 0 {
		return
	}
	p.held = heldOffer{}
	if t.sessions.RelayOnly(p.peer) || !t.mayConnect(p.peer) {
		return
	}
	admitted := t.admit(p)
	switch {
	case !admitted:
	case t.now < offer.until:
		p.answer(offer.attempt)
	default:
		p.connect()
	}
}

// holdOffer keeps an offer until the peer is trusted. If the peer has to repeat the offer, it is refused, so that
// messages which wait for a direct connection take the relay, where a listener can accept them.
func (p *peerConn) holdOffer(attempt uint64) {
	t := p.table
	if p.held.attempt != attempt {
		p.held = heldOffer{attempt, t.now + t.numbers.Connect}
		return
	}
	p.endHeldOffer()
	t.emit(&Signal{Peer: p.peer, Kind: "refuse", Attempt: attempt})
}

// endHeldOffer notes that the peer no longer waits for an answer to the held offer.
func (p *peerConn) endHeldOffer() {
	p.held.until = 0
	p.rememberAttempt(p.held.attempt)
}

// connect dials the peer, unless an attempt is in progress, a backoff or limit forbids one, or the peer may not have a
// direct connection. If the peer's node is disconnected, the dial is deferred until the node connects.
func (p *peerConn) connect() {
	t := p.table
	p.sentTo = true
	if p.phase != idle || t.now < p.retryAt || p.noPath.active(t.now) || t.active >= t.numbers.Connections ||
		t.nodes.superseded(p.peer.Domain()) {
		return
	}
	welcome := t.resolver.Welcomes(p.peer, p.trusted)
	p.awaitsNode = welcome && !t.nodes.open(p.peer.Domain()).isAdmitted()
	if !welcome || p.awaitsNode {
		return
	}
	if _, _, holdDown := t.sessions.Channels(p.peer); t.now < holdDown {
		return
	}
	p.tries = 0
	p.begin(dialing, uint64(t.random.Nonce()))
	p.offer()
}

// answer responds to an accepted offer. An offer with a new attempt ID replaces the current attempt or connection.
func (p *peerConn) answer(attempt uint64) {
	switch {
	case p.attempt == attempt:
		// The peer has repeated its offer. If this side is still answering, the answer was lost and is sent again.
		if p.phase != answering {
			return
		}
	case p.phase == dialing && p.table.config.Runtime.Less(p.peer):
		return // both sides dialled at once (glare); the offer of the runtime with the lower URL wins
	default:
		p.withdrawOffer()
		p.tearDown("peer-restarted")
		p.begin(answering, attempt)
	}
	p.table.emit(&AnswerPeer{Stub: p.stub, Peer: p.peer, Attempt: p.attempt})
}

// withdrawOffer sends "bye" before a dial is abandoned. Otherwise the offer could still arrive, and the peer would keep
// answering it until the deadline.
func (p *peerConn) withdrawOffer() {
	if p.phase == dialing && p.knownToHost() {
		p.signal("bye")
	}
}

// knownToHost reports whether the host has been told about the stub. It has not if the dial began in this Step, because
// DialPeer is emitted only at the end of a Step.
func (p *peerConn) knownToHost() bool { return !p.offerDue || p.tries > 1 }

func (p *peerConn) begin(phase peerPhase, attempt uint64) {
	t := p.table
	p.phase = phase
	p.held = heldOffer{}
	p.attempt = attempt
	p.stub = t.ids.nextStub()
	p.offerer = phase == dialing
	p.backlog.timedOut = false
	p.deadline = t.now + t.numbers.Connect
	t.byStub[p.stub] = p
	t.active++
	t.resolver.SetPeer(p.peer, resolver.PeerStub{Stub: p.stub})
	t.timers.set(p, p.deadline)
}

func (p *peerConn) offer() {
	p.offerDue = true
	p.table.offers = append(p.table.offers, p)
	p.scheduleRepeat()
}

// scheduleRepeat sets the timer for resending an offer or ICE restart request, with exponential backoff. Signals need
// resending because they are lost whenever either side is disconnected from its node.
func (p *peerConn) scheduleRepeat() {
	t := p.table
	t.timers.set(p, min(t.now+backoff(t.numbers.Offer, p.tries, t.numbers.Connect), p.deadline))
	p.tries++
}

func (p *peerConn) timeout() {
	switch {
	case p.phase == connected:
		p.endFinishedRestart()
		if p.restarting() {
			p.requestRestart()
		}
	case p.phase == dialing && p.table.now < p.deadline:
		p.offer()
	default:
		p.signal("bye")
		p.fail("closed")
	}
}

func (p *peerConn) opened() {
	t := p.table
	p.phase = connected
	p.upSince = t.now
	p.deadline = 0
	p.restartedAt = 0
	p.advertised = 0
	p.noPath = noPathPause{}
	p.stopTimer()
	t.sessions.ChannelOpened(p.peer, t.nodes.open(p.peer.Domain()).stubID(), p.stub)
	p.advertise(t.localNames()...)
}

// advertise sends the peer local names to prefetch, at most Numbers.Listed for each connection. It skips names derived
// from this runtime's key, which need no lookup.
func (p *peerConn) advertise(names ...address.Address) {
	t := p.table
	var list []address.Address
	for _, name := range names {
		if name.Namesake() != t.config.Runtime && p.advertised < t.numbers.Listed {
			list = append(list, name)
			p.advertised++
		}
	}
	if len(list) > 0 {
		t.emit(&Signal{Peer: p.peer, Kind: "list", Attempt: p.attempt, Addresses: list})
	}
}

func (p *peerConn) signal(kind string) {
	p.table.emit(&Signal{Peer: p.peer, Kind: kind, Attempt: p.attempt})
}

// signalled handles a signal that belongs to the current attempt and is not an offer.
func (p *peerConn) signalled(kind string) {
	switch t := p.table; {
	case kind == "refuse" && p.phase == dialing:
		p.fail("refused")
	case kind == "bye":
		p.fail("peer-closed")
	case kind == "restart" && p.phase == connected && p.offerer:
		p.endFinishedRestart()
		if !p.restarting() && (p.restartedAt == 0 || t.now >= p.restartedAt+t.numbers.Restart) {
			p.restartICE()
		}
	}
}

// disconnect ends the current attempt or connection, if there is one, and tells the peer.
func (p *peerConn) disconnect() {
	if p.phase != idle {
		p.signal("bye")
		p.tearDown("closed")
	}
}

// redial dials again after this runtime's network has, or may have, changed. Pending attempts and earlier failures
// say nothing about the new network. redial dials even if only the peer sends messages, because the peer does not
// know about the change.
func (p *peerConn) redial() {
	t := p.table
	wanted := p.phase != idle || !p.refused && p.noPath.recent(t.now, &t.numbers)
	p.noPath = noPathPause{}
	if wanted && t.resolver.Welcomes(p.peer, true) && t.resolver.MayUse(p.peer.Domain()) {
		p.disconnect()
		p.retryAt = min(p.retryAt, t.now)
		p.connect()
	}
}

// fail ends the current attempt or connection and starts the backoff.
func (p *peerConn) fail(reason string) {
	// Either side, or its ICE agent, may give up first, so reason does not show whether ICE found no path. An attempt
	// that fails after at least a quarter of the connect timeout is assumed to have found none.
	t := p.table
	if p.phase != connected && t.now+t.numbers.Connect*3/4 >= p.deadline && reason != "refused" {
		p.noPath.extend(t.now, &t.numbers)
	}
	p.tearDown(reason)
	p.backOff(reason == "refused")
}

// tearDown closes the stub and returns to the idle phase. It neither signals the peer nor starts a backoff.
func (p *peerConn) tearDown(reason string) {
	t := p.table
	if p.stub != 0 {
		if p.knownToHost() {
			t.emit(&CloseStub{Stub: p.stub})
		}
		delete(t.byStub, p.stub)
		t.sessions.ChannelGone(p.stub, reason)
	}
	if p.phase != idle {
		t.active--
		p.rememberAttempt(p.attempt)
	}
	p.phase = idle
	p.offerDue = false
	p.stub = 0
	p.attempt = 0
	p.deadline = 0
	p.generation = 0
	p.stopTimer()
	t.resolver.SetPeer(p.peer, resolver.PeerStub{})
}

// backOff delays the next attempt. A connection that lasted for Numbers.HoldMost resets the exponential backoff.
func (p *peerConn) backOff(refused bool) {
	t := p.table
	if p.upSince != 0 && t.now >= p.upSince+t.numbers.HoldMost {
		p.failures = 0
	}
	pause := backoff(t.numbers.Hold, p.failures, t.numbers.HoldMost)
	if refused {
		pause = t.numbers.Refused
	}
	p.failures++
	p.upSince = 0
	p.refused = refused
	p.retryAt = t.now + pause
}

func (p *peerConn) rememberAttempt(attempt uint64) {
	p.ended = append(p.ended, attempt)
	if len(p.ended) > maxEndedAttempts {
		p.ended = p.ended[1:]
	}
}

func (p *peerConn) hasEnded(attempt uint64) bool {
	for _, a := range p.ended {
		if a == attempt {
			return true
		}
	}
	return false
}

// restartICE looks for new network paths for an open connection. Only the original offerer restarts ICE; the other side
// sends it a "restart" signal.
func (p *peerConn) restartICE() {
	if p.offerer {
		p.generation++
	}
	t := p.table
	p.restartedAt = t.now
	p.deadline = t.now + t.numbers.Connect
	p.tries = 0
	p.requestRestart()
}

// restarting reports whether an ICE restart has begun, and endFinishedRestart has not ended it.
func (p *peerConn) restarting() bool { return p.phase == connected && p.deadline != 0 }

// endFinishedRestart ends an ICE restart that has succeeded or timed out. The session layer and the host are
// responsible for closing a connection that stays dead.
func (p *peerConn) endFinishedRestart() {
	if p.restarting() && (p.usable() || p.table.now >= p.deadline) {
		p.deadline = 0
		p.stopTimer()
	}
}

func (p *peerConn) requestRestart() {
	if p.offerer {
		p.table.emit(&RestartPeer{Stub: p.stub, Generation: p.generation})
	} else {
		p.signal("restart")
	}
	p.table.sessions.AskChannels(p.peer) // without a probe, an idle path would not show that it works again
	p.scheduleRepeat()
}

func (p *peerConn) snapshot(c *snapshot.Codec, o *outbox) {
	snapshotNumbers(c, &p.id, &p.attempt, &p.stub, &p.failures, &p.retryAt, &p.upSince, &p.deadline, &p.tries,
		&p.generation, &p.restartedAt, &p.due)
	c.Address(&p.peer)
	c.Byte((*uint8)(&p.phase))
	snapshotFlags(c, &p.sentTo, &p.awaitsNode, &p.refused, &p.offerer)
	c.Int(&p.advertised)
	snapshotFlags(c, &p.backlog.awaitsConn, &p.backlog.timedOut)
	snapshot.Slice(c, &p.ended, c.Uint64)
	p.backlog.queue.snapshot(c, o, &p.backlog)
	p.noPath.snapshot(c)
	if c.Since(20) {
		c.Bool(&p.trusted)
		snapshotNumbers(c, &p.held.attempt, &p.held.until)
	} else {
		p.trusted = p.sentTo // stored(0.9.0)
	}
}
