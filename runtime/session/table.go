package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

// CarrierSet is a bit set of the kinds of path that a session may use.
type CarrierSet uint8

// The kinds of path in a CarrierSet.
const (
	Relay  CarrierSet = 1
	Direct CarrierSet = 2
)

// Key identifies a session among those with one peer.
type Key struct {
	Set  CarrierSet
	Lane string
}

// Table holds the sessions of one runtime. It is not safe for concurrent use.
//
// Advance begins a step, the other methods report the events of that step, and Flush does the resulting work. Call
// Flush after the last event, and again if carrying out the Actions reported further events.
type Table struct {
	env

	peers    peerIndex
	sessions sessionIndex
	relays   relayList
	channels channelIndex

	admission  admission
	sweeper    sweeper
	departures departureQueue
	flusher    flusher

	header   frame.Header // header of the last received frame
	dropped  uint64       // count of unusable frames
	returned []Action     // the slice that Actions returned last, kept for reuse
}

// New returns an empty table for the runtime self. wall is the wall clock at time 0, in ms since 1970.
func New(self address.Address, wall uint64, source *random.Source, numbers Numbers) *Table {
	t := &Table{env: env{
		numbers: numbers, congestion: numbers.congestion(), self: self, wall: wall, random: source,
		windows: [2]windowPool{{direction: sending}, {direction: receiving}},
	}}
	v := &t.env
	v.leftLongAgo = t.peers.leftLongAgo
	t.peers = peerIndex{env: v, byURL: map[address.Address]*peer{}}
	t.sessions = sessionIndex{env: v, peers: &t.peers}
	t.channels = channelIndex{env: v, byStub: map[uint64]*channelPath{}}
	t.sweeper = sweeper{env: v, peers: &t.peers, sessions: &t.sessions}
	t.admission = admission{env: v, peers: &t.peers, sessions: &t.sessions, sweeper: &t.sweeper}
	t.departures = departureQueue{env: v, sessions: &t.sessions}
	t.flusher = flusher{
		env: v, peers: &t.peers, relays: &t.relays, channels: &t.channels,
		sweeper: &t.sweeper, departures: &t.departures,
	}
	return t
}

// SetTotals replaces the limits that Numbers.Small lowers by those of n. Call it before Restored.
func (t *Table) SetTotals(n *Numbers) {
	t.numbers.RuntimeWindow = n.RuntimeWindow
	t.numbers.Sessions = n.Sessions
	t.numbers.Dormant = n.Dormant
}

// Acted reports whether Actions would return any action.
func (t *Table) Acted() bool { return len(t.actions) > 0 }

// Actions returns the actions emitted since the last call. The slice is valid until the next call, and the actions in
// it until the next Advance.
func (t *Table) Actions() []Action {
	if len(t.actions) == 0 {
		return nil
	}
	t.returned, t.actions = t.actions, t.returned[:0]
	return t.returned
}

// Dropped returns the number of unusable frames received so far.
func (t *Table) Dropped() uint64 { return t.dropped }

// Advance begins a step at time now. If now is more than Numbers.LateWake after the time that Wake returned, this
// runtime was suspended. Its paths then go into doubt, but their unanswered PINGs do not count as failures.
func (t *Table) Advance(now uint64) {
	t.step++
	if len(t.actions) == 0 {
		t.pooled.reset()
	}
	t.work.resumeParked()
	late := t.flusher.isLate(now)
	t.sessions.discountGap(now)
	t.sweeper.advance(now)
	t.now = max(t.now, now)
	if !late {
		return
	}
	t.flusher.forgetWake()
	for _, p := range t.peers.inOrder() {
		for _, c := range p.channels {
			c.path.wokenLate(&t.env)
		}
		for _, r := range p.relays {
			if r.path.healthChecked() {
				r.path.wokenLate(&t.env)
			}
		}
		t.work.touch(p)
	}
}

// Post queues a message for the peer url, in the session that key selects. stub is the relay to the peer's own node.
// Post returns "" if it accepts the message, whose outcome then follows in a Settled. Otherwise it returns "too-many",
// "too-big" or "superseded".
func (t *Table) Post(url address.Address, key Key, stub uint64, m Message) (reason string) {
	p := t.peer(url, stub)
	s := t.admission.sessionForPost(p, key)
	if s == nil {
		return "too-many"
	}
	t.work.touchSession(s)
	return s.post(&t.env, &m)
}

// peer returns the peer with that URL, creating it if necessary. home is the stub of the node of the peer's own domain,
// which becomes its first relay.
func (t *Table) peer(url address.Address, home uint64) *peer {
	p := t.peers.findOrAdd(url)
	r := p.relayBy(&t.env, t.relays.findOrAdd(home))
	if p.relays[0] != r {
		p.sessionChanges.MarkAll() // sessions store the positions of their paths
		for i := len(p.relays) - 1; i > 0; i-- {
			if p.relays[i] == r {
				p.relays[i] = p.relays[i-1]
				p.relays[i-1] = r
			}
		}
	}
	return p
}

// FrameReceived processes a session frame from a stub. handle is the node's handle for the sender, or 0 on a data
// channel. number is the host's ID of the frame, which Hold actions refer to.
func (t *Table) FrameReceived(stub, handle, number uint64, head []byte, size int) {
	p, pt := t.source(stub, handle)
	if p == nil {
		t.dropped++
		return
	}
	h := &t.header
	if h.Read(head, size) != nil {
		t.peers.forgetIfUnused(p)
		t.dropped++
		return
	}
	t.work.schedule(p)
	s := t.admission.sessionOf(p, h)
	if s == nil {
		t.dropped++
		return
	}
	t.work.touchSession(s)
	s.receive(&t.env, pt, h, number, size)
}

// source returns the peer and the path that a frame came from, or nil if the stub or handle is unknown.
func (t *Table) source(stub, handle uint64) (*peer, *path) {
	if handle == 0 {
		if c := t.channels.byStub[stub]; c != nil {
			return c.path.peer, &c.path
		}
		return nil, nil
	}
	r := t.relays.find(stub)
	if r == nil || handle >= uint64(len(r.in)) || r.in[handle].IsZero() {
		return nil, nil
	}
	url := r.in[handle]
	p := t.peers.findOrAdd(url)
	return p, &p.relayBy(&t.env, r).path
}

// Taken reports that listeners have handled these messages. Receipts of a stream that was replaced are ignored.
func (t *Table) Taken(list ...Receipt) {
	for n := 0; len(list) > 0; list = list[n:] {
		r := list[0]
		for n = 1; n < len(list) && list[n].Session == r.Session && list[n].Epoch == r.Epoch; n++ {
		}
		if s := t.sessions.byID.Get(r.Session); s != nil && s.in.epoch == r.Epoch {
			s.in.markTaken(&t.env, list[:n])
			t.work.touchSession(s)
		}
	}
}

// Refuse rejects a message that arrived. Its sender gets code, one of the Refuse constants, instead of a delivery.
func (t *Table) Refuse(r Receipt, code uint8) {
	if s := t.sessions.byID.Get(r.Session); s != nil && s.in.epoch == r.Epoch {
		s.in.refuse(r.End, code)
		t.work.touchSession(s)
	}
}

// Close settles all pending messages as Closed. It first sends the acknowledgements and control chunks that are still
// due, because the peers would otherwise never learn the outcome of their messages.
func (t *Table) Close() {
	for _, p := range t.peers.inOrder() {
		for _, s := range p.sessions {
			s.out.probe.setPending(true) // no new message may leave with the last control chunks
			s.tx.sendLastChunks(&t.env)
			if s.in.ack.at != 0 {
				s.in.ack.dueAt(t.now)
				s.acknowledge(&t.env)
			}
			s.abandon(&t.env, Closed)
		}
	}
}
