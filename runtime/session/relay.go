package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// relay is the connection to one node: a socket and its handle tables, shared by all peers behind that node. A handle
// is a small number that stands for a runtime's URL on one socket.
type relay struct {
	stub        uint64
	live        bool
	blocked     bool
	loggingIn   bool                       // see Table.LoggingIn
	stepLimit   allowance                  // limits the bytes written in one step, to keep the socket's buffer short
	grant       grant                      // limits the rate of bulk data that could use a data channel instead
	waiting     scheduler                  // peers that have more to send when the relay has room
	lastDefined uint64                     // the outgoing handle that was defined last
	granted     uint64                     // the highest handle that the node has granted on this socket; 0: none
	cached      uint64                     // cache: the outgoing handle that was looked up last
	out         map[address.Address]uint64 // outgoing handles by URL
	named       []address.Address          // URLs by outgoing handle
	in          []address.Address          // URLs by incoming handle, which the node defines
	inProcess   bool                       // see Table.Serve
	free        fifo[uint64]               // outgoing handles of forgotten peers, if inProcess

	namedChanges, inChanges snapshot.List
}

// relayList holds a table's relays. They are few, and are never dropped.
type relayList struct{ all []*relay }

func (l *relayList) findOrAdd(stub uint64) *relay {
	r := l.find(stub)
	if r == nil {
		r = &relay{stub: stub}
		r.forgetHandles()
		l.all = append(l.all, r)
	}
	return r
}

func (l *relayList) find(stub uint64) *relay {
	for _, r := range l.all {
		if r.stub == stub {
			return r
		}
	}
	return nil
}

// RelayOpened reports that the stub has a new socket. All handles become undefined, and unseen chunks are sent again.
func (t *Table) RelayOpened(stub uint64) {
	r := t.relays.findOrAdd(stub)
	r.live = true
	r.blocked = false
	r.loggingIn = false
	r.stepLimit.perStep = t.numbers.FirstFlight / 2 // the host can block the socket only between steps
	r.grant.rate = 0
	oldOut := r.out
	r.forgetHandles()
	for _, p := range t.peers.behind(stub) {
		pt := p.findRelay(stub)
		// The node reports that a peer has left only on a socket that has defined a handle for that peer. A PING
		// defines the handle again. The PING also finds out whether the peer left, or returned, while the old socket
		// was losing messages.
		if _, watched := oldOut[p.url]; pt.checkAt != 0 || watched && (!p.gone || t.now < p.absentSince+recentWindow) {
			pt.checkAt = max(t.now, 1) // 0 would mean that no PING is needed
		}
		pt.pings = nil
		pt.pausedUntil = 0
		pt.absent = false
		pt.encrypted = false
		pt.state = good
		pt.leaseStart = t.now
		pt.unanswered = 0
		pt.silentSince = 0
		pt.flight.restart()
		for _, s := range p.sessions {
			s.tx.lostBy(&t.env, pt)
			if best := p.choose(&t.env, s.key.Set)[0]; best != nil && best.relay != nil {
				s.suspectRestart() // without a socket, the node could not report that the peer left
			}
		}
		p.pathReason = "node-back"
		t.work.touch(p)
	}
	t.PostponeChecks(stub, 0)
}

// The first promptChecks peers get their PING on a new socket at once, and the others checkGap ms apart. Each costs a
// new key, and the node needs a round trip to allow more handles.
const (
	promptChecks = frame.MaxHandle / 2
	checkGap     = 2
)

// PostponeChecks gives idle peers wait ms to reconnect before they get a PING. Call it after RelayOpened if the node
// may have restarted, so that the first runtime to return does not report all others as gone.
func (t *Table) PostponeChecks(stub, wait uint64) {
	count := 0
	for _, p := range t.peers.behind(stub) {
		if pt := p.findRelay(stub); pt.checkAt != 0 {
			count++
			delay := wait + checkGap*uint64(max(count-promptChecks, 0))
			pt.checkAt = max(t.now+delay, 1)
		}
	}
}

// LoggingIn reports whether the stub's login awaits its answer. Meanwhile only sessions with little to send use the
// relay. A transfer would fill a slow link ahead of the PINGs whose answers release all other messages.
func (t *Table) LoggingIn(stub uint64, waiting bool) {
	t.relays.findOrAdd(stub).loggingIn = waiting
	for _, p := range t.peers.behind(stub) {
		t.work.touch(p)
	}
}

// RelayGone reports that the stub's socket has closed.
func (t *Table) RelayGone(stub uint64) {
	r := t.relays.findOrAdd(stub)
	r.live = false
	for _, p := range t.peers.behind(stub) {
		p.pathReason = "node-gone"
		t.work.touch(p)
	}
}

// Blocked reports that the write buffer of a relay or a data channel is full, or that it has room again.
func (t *Table) Blocked(stub uint64, blocked bool) {
	if pt := t.channels.byStub[stub]; pt != nil {
		pt.blocked = blocked
		if blocked {
			pt.stepLimit.blocked(&t.env, t.numbers.Frame)
		}
		t.work.schedule(pt.peer)
		return
	}
	r := t.relays.find(stub)
	if r == nil {
		return
	}
	r.blocked = blocked
	if blocked {
		r.stepLimit.blocked(&t.env, 2*t.numbers.SlowFrame)
	}
}

// resumable reports whether peers are waiting for the relay and only its allowance can hold them back.
func (r *relay) resumable() bool { return r.waiting.len() > 0 && r.live && !r.blocked }

// addressee returns the peer that an outgoing handle stands for, or nil.
func (t *Table) addressee(stub, handle uint64) *peer {
	r := t.relays.find(stub)
	if r == nil || handle >= uint64(len(r.named)) {
		return nil
	}
	return t.peers.byURL[r.named[handle]]
}

// Notice processes a NOTICE about the peer that an outgoing handle stands for. reason is one of the frame.Notice
// constants, most of which mean that a frame was not forwarded.
func (t *Table) Notice(stub, handle, reason uint64) {
	if reason == frame.NoticeHandles {
		t.grantHandles(stub, handle)
		return
	}
	p := t.addressee(stub, handle)
	if p == nil {
		return
	}
	t.work.touch(p)
	switch reason {
	case frame.NoticeNoSessions:
		for _, s := range p.sessions {
			s.abandon(&t.env, Legacy)
		}
	case frame.NoticeForbidden, frame.NoticeNotEncrypted:
		outcome := PeerForbidden
		if reason == frame.NoticeNotEncrypted {
			outcome = NotEncrypted
		}
		if pt := p.findRelay(stub); pt != nil {
			pt.forbidden(&t.env, outcome)
		}
	case frame.NoticeResend:
		if pt := p.findRelay(stub); pt != nil {
			pt.resend(&t.env)
		}
	case frame.NoticeEncrypted:
		if pt := p.findRelay(stub); pt != nil {
			pt.encrypted = true
		}
	case frame.NoticeQueued:
		if pt := p.findRelay(stub); pt != nil {
			pt.flight.queued(&t.env)
		}
	case frame.NoticeNoRuntime, frame.NoticeFull:
		pt := p.findRelay(stub)
		if pt == nil {
			return
		}
		pause := t.numbers.MinRTO
		for _, s := range p.sessions {
			pause = max(pause, s.tx.rtoLength(&t.env))
			s.tx.rewind(pt)
			s.out.probe.mayBeLost(&t.env)
		}
		if reason == frame.NoticeNoRuntime {
			pt.markAbsent(&t.env)
			pt.flight.restart()
		} else {
			p.markPresent(&t.env, "heard")
			// The node's queue is short, so it drains quickly if the peer is reading at all.
			pause = min(t.numbers.FullPause<<min(pt.fullNotices, 16), pause)
		}
		pt.flight.loseAll()
		pt.returned = pt.flight.sentBytes
		if pt.pausedUntil > t.now {
			return // already paused: this NOTICE is about another frame of the same burst
		}
		pt.pausedUntil = t.now + pause
		if reason == frame.NoticeFull {
			pt.fullNotices++
			pt.flight.overflowed(&t.env)
		}
	}
}

func (r *relay) snapshot(c *snapshot.Codec) {
	c.Uint64(&r.stub)
	c.Bool(&r.live)
	c.Bool(&r.blocked)
	c.Uint64(&r.stepLimit.step)
	c.Int(&r.stepLimit.bytes)
	c.Int(&r.stepLimit.perStep)
	c.Uint64(&r.lastDefined)
	if c.Since(18) {
		c.Uint64(&r.granted)
	}
	if c.Since(15) {
		skipBefore16(c, 1)
		c.Bool(&r.loggingIn)
	}
	if c.Since(11) {
		r.grant.snapshot(c)
	}
	if c.Since(17) {
		r.waiting.snapshot(c)
	}
	snapshotHandles(c, &r.named, &r.namedChanges)
	snapshotHandles(c, &r.in, &r.inChanges)
	if c.Reading() {
		r.out = map[address.Address]uint64{}
		for h, a := range r.named {
			if !a.IsZero() {
				r.out[a] = uint64(h)
			}
		}
	}
}
