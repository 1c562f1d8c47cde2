package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// peer is another runtime, with the paths to it and the sessions that share them.
type peer struct {
	id             uint64
	url            address.Address
	relays         []*path // the relay of the peer's own domain comes first, once it is known
	channels       []*path // oldest first
	sessions       []*Session
	lanes          *laneIndex // nil: all sessions are active
	lastChunk      uint64     // when a chunk was last sent or received; see chunkMoved
	hadChunks      bool       // lastChunk is set
	failureHistory            // failure history of the data channels
	bothGood       uint64     // when a second channel became good, plus 1; 0: fewer than two are good
	absent         bool       // all open relays have reported the peer absent
	absentSince    uint64     // when the peer became absent; 0: it is not absent
	gone           bool       // a Presence action has reported the peer gone
	leftNode       bool       // it was absent, and has since been heard on a data channel at most
	relayOnly      bool       // the peer's last hello said that its run has no data channels
	pathReason     string     // reason for the last change of paths
	race           *race      // nil before the first bulk data under a grant
	dirty          bool       // the peer is in Table.dirty
	visited        bool       // the running Flush has updated the peer's places in the schedulers
	parked         bool       // the peer is in Table.parked
	wakeAt         uint64
	giveUpAt       uint64 // see limitWaiting; 0: not set
	departedAt     uint64 // see noteDeparture; 0: not set
}

// peer returns the peer with that URL, creating it if necessary. home is the stub of the node of the peer's own domain,
// which becomes its first relay.
func (t *Table) peer(url address.Address, home uint64) *peer {
	p := t.findOrAddPeer(url)
	pt := p.relayBy(t, home)
	if p.relays[0] != pt {
		for i := len(p.relays) - 1; i > 0; i-- {
			if p.relays[i] == pt {
				p.relays[i] = p.relays[i-1]
				p.relays[i-1] = pt
			}
		}
	}
	return p
}

// findOrAddPeer returns the peer with that URL. A peer that it creates has no paths yet.
func (t *Table) findOrAddPeer(url address.Address) *peer {
	p := t.find(url)
	if p == nil {
		p = &peer{id: t.id(), url: url}
		t.peers[url] = p
	}
	t.mark(p)
	return p
}

// find returns a peer or nil. It runs several times for each message, so it caches its result.
func (t *Table) find(url address.Address) *peer {
	if t.latest == nil || t.latest.url != url {
		t.latest = t.peers[url]
	}
	return t.latest
}

// sessionOf returns the session that a frame belongs to, or nil if there is no room. If a short frame matches no
// session, all of the peer's sessions answer with a hello; one is created if there is none.
func (p *peer) sessionOf(t *Table, h *frame.Header) *Session {
	if h.Long {
		return p.sessionForFrame(t, Key{CarrierSet(h.Hello.Set), h.Hello.Lane})
	}
	if s := p.withTag(h.Tag); s != nil {
		if s.in.overLimit {
			return p.sessionForFrame(t, s.key) // there may be room by now
		}
		return s
	}
	if len(p.sessions) == 0 {
		return p.sessionForFrame(t, Key{Set: Relay | Direct})
	}
	t.touch(p)
	for _, s := range p.sessions[1:] {
		s.handshake.scheduleHello()
	}
	return p.sessions[0]
}

// suspectStateLoss is called when one session finds that the peer has restarted and may have lost its state. The other
// sessions switch to long frames and start a restart probe. The peer might not recognize their short frames, and its
// answer would not identify the session.
//
// If that session had already suspected the restart, so had the others. Those that have been answered since then need
// no second probe, which would delay them each time the new run first uses a lane.
func (p *peer) suspectStateLoss(forgotten *Session, wasSuspected bool) {
	for _, s := range p.sessions {
		if s != forgotten && s.handshake.pinc != 0 {
			s.handshake.requireHello()
			if s.unseen() {
				s.handshake.scheduleFrame()
			}
			if !wasSuspected {
				s.suspectRestart()
			}
		}
	}
}

// hasTraffic reports whether chunks moved recently or a session waits for an answer. Regular PINGs are sent only then.
func (p *peer) hasTraffic(t *Table) bool {
	if p.hadChunks && t.now < p.lastChunk+t.numbers.Idle {
		return true
	}
	for _, s := range p.active() {
		if s.tx.awaitsAck() || s.probing() {
			return true
		}
	}
	return false
}

// markPresent records that an absent peer has returned, and ends the pauses of its relays and restart probes.
func (p *peer) markPresent(t *Table, why string) {
	if !p.absent {
		return
	}
	p.absent = false
	p.absentSince = 0
	if p.gone {
		p.setGone(t, false)
		t.act(&Presence{Peer: p.url, Live: true, Reason: why})
	}
	for _, pt := range p.relays {
		pt.absent = false
		pt.pausedUntil = 0
	}
	for _, s := range p.sessions {
		s.out.probe.resetTimer()
	}
}

func (p *peer) setGone(t *Table, gone bool) {
	t.server.count(p, -1)
	p.gone = gone
	t.server.count(p, 1)
}

// PeerBack reports that the peer may be connected to its node again.
func (t *Table) PeerBack(url address.Address) {
	if p := t.peers[url]; p != nil && p.absent {
		p.markPresent(t, "registered")
		t.touch(p)
	}
}

// Gone reports whether the last Presence action for the peer said that it is gone.
func (t *Table) Gone(url address.Address) bool {
	p := t.find(url)
	return p != nil && p.gone
}

// Moved reports that an endpoint is no longer at the peer url. Its queued messages are settled as Unsent. Messages in
// flight are left for the peer to refuse, or are settled at once if the peer is gone.
func (t *Table) Moved(url, entity address.Address) {
	p := t.peers[url]
	if p == nil {
		return
	}
	for _, s := range p.sessions {
		if p.gone {
			s.out.settleMoved(t, entity)
		}
		s.out.giveBack(t, entity)
	}
	t.touch(p)
}

// reportGone reports an absent peer as gone. It first gives the data channels time to answer a PING, because the peer
// may have lost only its connection to the node.
func (p *peer) reportGone(t *Table) {
	if !p.absent || p.gone {
		return
	}
	if p.absentSince == 0 {
		p.absentSince = t.now
		t.askChannels(p)
	}
	if t.now < p.absentSince+p.answerTimeout(t) {
		return
	}
	p.setGone(t, true)
	t.limitPartial(p)
	for _, pt := range p.channels {
		pt.intoDoubt(t, "no-such-runtime")
	}
	t.act(&Presence{Peer: p.url, Reason: "no-such-runtime"})
}

// answerTimeout returns how long to wait for an answer on the peer's data channels, or 0 if none is good or in doubt.
func (p *peer) answerTimeout(t *Table) uint64 {
	longest := uint64(0)
	for _, pt := range p.channels {
		if pt.state == good || pt.state == inDoubt {
			longest = max(longest, t.numbers.Answer, 2*pt.srtt)
		}
	}
	return longest
}

// chunkMoved records traffic, which starts the PINGs. A frame with ACK-LATER on good paths does not count, because
// hedging detects its loss.
func (p *peer) chunkMoved(t *Table, h *frame.Header) {
	if !h.AckLater || !p.pathsAreGood() {
		p.lastChunk = t.now
		p.hadChunks = true
	}
}

// pathList lists the paths that a session uses, the preferred one first. Unused entries are nil.
type pathList [2]*path

func (l *pathList) has(pt *path) bool {
	for _, x := range l {
		if x == pt {
			return true
		}
	}
	return false
}

// choose returns the paths that a session with this set should use. It ignores bulk transfers and changes no state.
func (p *peer) choose(t *Table, set CarrierSet) pathList {
	var doubtful *path
	if set&Direct != 0 {
		for i := len(p.channels) - 1; i >= 0; i-- {
			switch pt := p.channels[i]; pt.state {
			case good:
				if pt.hedging() && set&Relay != 0 {
					return pathList{pt, p.chooseRelay(t)}
				}
				return pathList{pt}
			case inDoubt:
				if doubtful == nil {
					doubtful = pt
				}
			}
		}
	}
	if set&Relay == 0 {
		return pathList{doubtful}
	}
	return pathList{p.chooseRelay(t), doubtful}
}

// decides reports whether this side has the lower runtime URL. That side closes surplus channels and restarts ICE.
func (p *peer) decides(t *Table) bool { return t.self.Less(p.url) }

// prepare runs the peer's timers and chooses its sessions' paths. Flush calls it before sending chunks.
func (p *peer) prepare(t *Table) {
	t.mark(p)
	for _, s := range p.active() {
		s.tx.checkRTO(t)
	}
	// updateState may remove pt, but ChannelGone does not modify the slice being iterated.
	for _, pt := range p.channels {
		pt.updateState(t)
	}
	p.prune(t)
	for _, pt := range p.relays {
		pt.updateState(t)
	}
	p.reportGone(t)
	if t.server.enabled {
		p.limitWaiting(t)
		p.noteDeparture(t)
	}
	if t.granted {
		p.comparePaths(t)
	}
	if p.lanes != nil {
		p.checkLanePaths(t)
	}
	for _, s := range p.active() {
		s.tx.choosePaths(t)
	}
}

// sendBareFrames sends the frames without chunks: probes, PINGs and acknowledgements. Flush calls it after sending
// chunks.
func (p *peer) sendBareFrames(t *Table) {
	for _, s := range p.active() {
		s.tx.ensureRTO(t)
		s.tx.inquire(t)
		s.sendProbe(t)
	}
	// PINGs follow the chunks, so that an answer shows that those chunks got through.
	for _, pt := range p.relays {
		pt.pingRelay(t)
		if pt.relay.blocked && t.peers[p.url] == p { // the peer may have been dropped in this step
			pt.awaitRelay()
		}
	}
	for _, pt := range p.channels {
		pt.ping(t)
	}
	for _, s := range p.active() {
		s.acknowledge(t)
	}
}

// prune closes the older of two channels that have both been good for Numbers.Together, if this side decides.
func (p *peer) prune(t *Table) {
	var oldest *path
	goods := 0
	for _, pt := range p.channels {
		if pt.state == good {
			goods++
			if oldest == nil {
				oldest = pt
			}
		}
	}
	if goods < 2 {
		p.bothGood = 0
		return
	}
	if p.bothGood == 0 {
		p.bothGood = t.now + 1
	}
	if p.decides(t) && t.now+1 >= p.bothGood+t.numbers.Together {
		t.act(&CloseChannel{Stub: oldest.stub, Peer: p.url})
		t.ChannelGone(oldest.stub, "surplus")
		p.bothGood = 0
	}
}

// wake returns the time of the next timer of the peer's paths and sessions, or 0 if there is none.
func (p *peer) wake(t *Table) uint64 {
	at := p.giveUpAt
	for _, pt := range p.relays {
		at = earlier(at, pt.wakeRelay(t))
	}
	for _, pt := range p.channels {
		at = earlier(at, pt.wake(t))
	}
	for _, s := range p.active() {
		at = earlier(at, s.wake(t))
	}
	if p.race != nil {
		at = earlier(at, p.race.wake(t, p))
	}
	if p.bothGood != 0 && p.decides(t) {
		at = earlier(at, p.bothGood-1+t.numbers.Together)
	}
	if p.absentSince != 0 && !p.gone {
		at = earlier(at, p.absentSince+p.answerTimeout(t))
	}
	if at != 0 {
		at = max(at, t.now)
	}
	return at
}

// whyExpired returns the most specific outcome for a message to this peer that has expired.
func (p *peer) whyExpired() Outcome {
	switch {
	case p.liveRelays() == 0 && len(p.channels) == 0:
		return ExpiredNoNode
	case p.absent:
		return ExpiredNoRuntime
	}
	return Expired
}
