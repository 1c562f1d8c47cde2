package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// peer is another runtime, with the paths to it and the sessions that share them.
type peer struct {
	id             uint64
	url            address.Address
	relays         []*relayPath   // the relay of the peer's own domain comes first, once it is known
	channels       []*channelPath // oldest first
	sessions       []*Session
	sessionChanges snapshot.Sublist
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
	dirty          bool       // the peer is in workList.dirty
	visited        bool       // the running Flush has updated the peer's places in the schedulers
	parked         bool       // the peer is in workList.parked
	wakeAt         uint64
	giveUpAt       uint64 // see limitWaiting; 0: not set
	departedAt     uint64 // see departureQueue.note; 0: not set
}

// allSessions returns and marks the peer's sessions, for a change that also concerns the inactive ones.
func (p *peer) allSessions() []*Session {
	p.sessionChanges.MarkAll()
	return p.sessions
}

// suspectStateLoss is called when one session finds that the peer has restarted and may have lost its state. The other
// sessions switch to long frames and start a restart probe. The peer might not recognize their short frames, and its
// answer would not identify the session.
//
// If that session had already suspected the restart, so had the others. Those that have been answered since then need
// no second probe, which would delay them each time the new run first uses a lane.
func (p *peer) suspectStateLoss(forgotten *Session, wasSuspected bool) {
	for _, s := range p.allSessions() {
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
func (p *peer) hasTraffic(v *env) bool {
	if p.hadChunks && v.now < p.lastChunk+v.numbers.Idle {
		return true
	}
	for _, s := range p.active() {
		if s.tx.awaitsAck() || s.probing() {
			return true
		}
	}
	return false
}

// awaited reports whether any session with the peer is awaited.
func (p *peer) awaited() bool {
	for _, s := range p.active() {
		if s.awaited() {
			return true
		}
	}
	return false
}

// markPresent records that an absent peer has returned, and ends the pauses of its relays and restart probes.
func (p *peer) markPresent(v *env, why string) {
	if !p.absent {
		return
	}
	p.absent = false
	p.absentSince = 0
	if p.gone {
		p.setGone(v, false)
		v.act(&Presence{Peer: p.url, Live: true, Reason: why})
	}
	for _, r := range p.relays {
		r.markPresent()
	}
	for _, s := range p.allSessions() {
		s.out.probe.resetTimer()
	}
}

func (p *peer) setGone(v *env, gone bool) {
	v.server.count(p, -1)
	p.gone = gone
	v.server.count(p, 1)
}

// PeerBack reports that the peer may be connected to its node again.
func (t *Table) PeerBack(url address.Address) {
	if p := t.peers.byURL[url]; p != nil && p.absent {
		p.markPresent(&t.env, "registered")
		t.work.touch(p)
	}
}

// Gone reports whether the last Presence action for the peer said that it is gone.
func (t *Table) Gone(url address.Address) bool {
	p := t.peers.find(url)
	return p != nil && p.gone
}

// Moved reports that an endpoint is no longer at the peer url. Its queued messages are settled as Unsent. Messages in
// flight are left for the peer to refuse, or are settled at once if the peer is gone.
func (t *Table) Moved(url, entity address.Address) {
	p := t.peers.byURL[url]
	if p == nil {
		return
	}
	for _, s := range p.sessions {
		if p.gone {
			s.out.settleMoved(&t.env, entity)
		}
		s.out.giveBack(&t.env, entity)
	}
	t.work.touch(p)
}

// checkAbsence reports whether an absent peer has just come to count as gone. It first gives the data channels time to
// answer a PING, because the peer may have lost only its connection to the node.
func (p *peer) checkAbsence(v *env) (gone bool) {
	if !p.absent || p.gone {
		return false
	}
	if p.absentSince == 0 {
		p.absentSince = v.now
		p.askChannels(v)
	}
	if v.now < p.absentSince+p.answerTimeout(v) {
		return false
	}
	p.setGone(v, true)
	return true
}

// reportGone tells the owner that the peer is gone, and stops trusting its data channels.
func (p *peer) reportGone(v *env) {
	for _, c := range p.channels {
		c.path.intoDoubt(v, "no-such-runtime")
	}
	v.act(&Presence{Peer: p.url, Reason: "no-such-runtime"})
}

// answerTimeout returns how long to wait for an answer on the peer's data channels, or 0 if none is good or in doubt.
func (p *peer) answerTimeout(v *env) uint64 {
	longest := uint64(0)
	for _, c := range p.channels {
		if c.path.state == good || c.path.state == inDoubt {
			longest = max(longest, v.numbers.Answer, 2*c.path.srtt)
		}
	}
	return longest
}

// askChannels makes each data channel send a PING, even if there is no traffic.
func (p *peer) askChannels(v *env) {
	for _, c := range p.channels {
		c.askNow()
		v.work.touch(p)
	}
}

// hasChannel reports whether a data channel is still open.
func (p *peer) hasChannel(c *channelPath) bool {
	for _, other := range p.channels {
		if other == c {
			return true
		}
	}
	return false
}

// chunkMoved records traffic, which starts the PINGs. A frame with ACK-LATER on good paths does not count, because
// hedging detects its loss.
func (p *peer) chunkMoved(v *env, h *frame.Header) {
	if !h.AckLater || !p.pathsAreGood() {
		p.lastChunk = v.now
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
func (p *peer) choose(v *env, set CarrierSet) pathList {
	var doubtful *path
	if set&Direct != 0 {
		for i := len(p.channels) - 1; i >= 0; i-- {
			switch pt := &p.channels[i].path; pt.state {
			case good:
				if pt.hedging() && set&Relay != 0 {
					return pathList{pt, p.chooseRelay(v)}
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
	return pathList{p.chooseRelay(v), doubtful}
}

// decides reports whether this side has the lower runtime URL. That side closes surplus channels and restarts ICE.
func (p *peer) decides(v *env) bool { return v.self.Less(p.url) }

// sendBareFrames sends the frames without chunks: probes, PINGs and acknowledgements. Flush calls it after sending
// chunks. It reports whether one of the peer's relays is blocked.
func (p *peer) sendBareFrames(v *env) (blocked bool) {
	for _, s := range p.active() {
		s.tx.ensureRTO(v)
		s.tx.inquire(v)
		s.sendProbe(v)
	}
	// PINGs follow the chunks, so that an answer shows that those chunks got through.
	for _, r := range p.relays {
		r.ping(v)
		blocked = blocked || r.socket.blocked
	}
	for _, c := range p.channels {
		c.ping(v)
	}
	for _, s := range p.active() {
		s.acknowledge(v)
	}
	return blocked
}

// prune returns a channel to close, or nil. That is the older of two that have both been good for Numbers.Together, if
// this side decides.
func (p *peer) prune(v *env) (surplus *channelPath) {
	var oldest *channelPath
	goods := 0
	for _, c := range p.channels {
		if c.path.state == good {
			goods++
			if oldest == nil {
				oldest = c
			}
		}
	}
	if goods < 2 {
		p.bothGood = 0
		return nil
	}
	if p.bothGood == 0 {
		p.bothGood = v.now + 1
	}
	if p.decides(v) && v.now+1 >= p.bothGood+v.numbers.Together {
		p.bothGood = 0
		return oldest
	}
	return nil
}

// wake returns the time of the next timer of the peer's paths and sessions, or 0 if there is none.
func (p *peer) wake(v *env) uint64 {
	at := p.giveUpAt
	for _, r := range p.relays {
		at = earlier(at, r.wake(v))
	}
	for _, c := range p.channels {
		at = earlier(at, c.wake(v))
	}
	for _, s := range p.active() {
		at = earlier(at, s.wake(v))
	}
	if p.race != nil {
		at = earlier(at, p.race.wake(v, p))
	}
	if p.bothGood != 0 && p.decides(v) {
		at = earlier(at, p.bothGood-1+v.numbers.Together)
	}
	if p.absentSince != 0 && !p.gone {
		at = earlier(at, p.absentSince+p.answerTimeout(v))
	}
	if at != 0 {
		at = max(at, v.now)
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
