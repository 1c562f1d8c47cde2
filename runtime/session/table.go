package session

import (
	"github.com/hyroute/hyroute/internal/congestion"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/agenda"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/ledger"
	"github.com/hyroute/hyroute/runtime/order"
	"github.com/hyroute/hyroute/runtime/pool"
	"github.com/hyroute/hyroute/runtime/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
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
	numbers    Numbers
	congestion congestion.Settings
	self       address.Address
	wall       uint64 // wall clock at time 0
	now        uint64
	step       uint64 // counts the calls of Advance
	random     *random.Source
	runID      uint64 // the highest run ID in use so far; see incarnation.go
	ids        uint64 // the last ID given to a peer, a session or a message
	peers      map[address.Address]*peer
	latest     *peer // cached result of find
	sessions   ledger.Ledger[*Session]
	windows    [2]windowPool // by direction
	relays     []*relay
	channels   map[uint64]*path
	dirty      []*peer // peers for the next Flush to process
	granted    bool    // some relay has granted a bulk rate, so paths may be raced
	sweepDue   bool    // the next Flush looks for long-unused sessions
	parked     []*peer // peers that used up a data channel's allowance and continue in the next step
	wakes      agenda.Agenda[*peer]
	deadlines  agenda.Agenda[*message]
	wakeAsked  uint64       // the last result of Wake; 0: none
	header     frame.Header // header of the last received frame
	dropped    uint64       // count of unusable frames
	actions    []Action
	returned   []Action // the slice that Actions returned last, kept for reuse

	socketMovedAt uint64        // see SocketMoved
	relayOnly     bool          // see SetRelayOnly
	discounted    uint64        // total time that discountGap has added to each session's last use
	changes       snapshot.List // of peers; see mark
	admission     admission
	server        serverState

	// Storage that is reused to avoid allocations.
	spareDirty []*peer // the next value of dirty
	chunks     []frame.Chunk
	spare      pool.Spare[*message]
	pooled     pooledActions
}

// pooledActions holds pooled actions and the buffers that they refer to. All are valid until the next Advance.
type pooledActions struct {
	arrived  pool.Pool[*Arrived]
	settled  pool.Pool[*Settled]
	hold     pool.Pool[*Hold]
	transmit pool.Pool[*Transmit]
	heads    []byte
	parts    []Part
}

func (l *pooledActions) reset() {
	l.arrived.Reset()
	l.settled.Reset()
	l.hold.Reset()
	l.transmit.Reset()
	l.heads = l.heads[:0]
	l.parts = l.parts[:0]
}

// New returns an empty table for the runtime self. wall is the wall clock at time 0, in ms since 1970.
func New(self address.Address, wall uint64, source *random.Source, numbers Numbers) *Table {
	return &Table{
		numbers: numbers, congestion: numbers.congestion(), self: self, wall: wall, random: source,
		peers:    map[address.Address]*peer{},
		channels: map[uint64]*path{},
		windows:  [2]windowPool{{direction: sending}, {direction: receiving}},
	}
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

func (t *Table) act(a Action) { t.actions = append(t.actions, a) }

// Dropped returns the number of unusable frames received so far.
func (t *Table) Dropped() uint64 { return t.dropped }

// Advance begins a step at time now. If now is more than Numbers.LateWake after the time that Wake returned, this
// runtime was suspended. Its paths then go into doubt, but their unanswered PINGs do not count as failures.
func (t *Table) Advance(now uint64) {
	t.step++
	if len(t.actions) == 0 {
		t.pooled.reset()
	}
	for _, p := range t.parked {
		p.parked = false
		t.schedule(p)
	}
	t.parked = t.parked[:0]
	late := t.wakeAsked != 0 && now > t.wakeAsked+t.numbers.LateWake
	t.discountGap(now)
	t.sweepDue = t.sweepDue || now/sweepEvery > t.now/sweepEvery
	t.now = max(t.now, now)
	if !late {
		return
	}
	t.wakeAsked = 0
	for _, p := range t.inOrder() {
		for _, pt := range p.channels {
			pt.wokenLate(t)
		}
		for _, pt := range p.relays {
			if pt.healthChecked() {
				pt.wokenLate(t)
			}
		}
		t.touch(p)
	}
}

// inOrder returns all peers in the order of their creation, and marks them.
func (t *Table) inOrder() []*peer { return t.markAll(t.sortedPeers()) }

// sortedPeers is inOrder for a caller that changes no peer, or marks those that it changes.
func (t *Table) sortedPeers() []*peer {
	all := make([]*peer, 0, len(t.peers))
	for _, p := range t.peers {
		all = append(all, p)
	}
	sortByID(all)
	return all
}

func sortByID(p []*peer) {
	order.Sort(len(p), func(i, j int) bool { return p[i].id < p[j].id }, func(i, j int) { p[i], p[j] = p[j], p[i] })
}

func (t *Table) id() uint64 {
	t.ids++
	return t.ids
}

// Post queues a message for the peer url, in the session that key selects. stub is the relay to the peer's own node.
// Post returns "" if it accepts the message, whose outcome then follows in a Settled. Otherwise it returns "too-many",
// "too-big" or "superseded".
func (t *Table) Post(url address.Address, key Key, stub uint64, m Message) (reason string) {
	p := t.peer(url, stub)
	s := p.sessionForPost(t, key)
	if s == nil {
		return "too-many"
	}
	t.touchSession(s)
	return s.post(t, &m)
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
		t.forgetIfUnused(p)
		t.dropped++
		return
	}
	t.schedule(p)
	s := p.sessionOf(t, h)
	if s == nil {
		t.dropped++
		return
	}
	t.touchSession(s)
	s.receive(t, pt, h, number, size)
}

// source returns the peer and the path that a frame came from, or nil if the stub or handle is unknown.
func (t *Table) source(stub, handle uint64) (*peer, *path) {
	if handle == 0 {
		if pt := t.channels[stub]; pt != nil {
			return pt.peer, pt
		}
		return nil, nil
	}
	r := t.findRelay(stub)
	if r == nil || handle >= uint64(len(r.in)) || r.in[handle].IsZero() {
		return nil, nil
	}
	url := r.in[handle]
	p := t.findOrAddPeer(url)
	return p, p.relayBy(t, stub)
}

// Taken reports that listeners have handled these messages. Receipts of a stream that was replaced are ignored.
func (t *Table) Taken(list ...Receipt) {
	for n := 0; len(list) > 0; list = list[n:] {
		r := list[0]
		for n = 1; n < len(list) && list[n].Session == r.Session && list[n].Epoch == r.Epoch; n++ {
		}
		if s := t.sessions.Get(r.Session); s != nil && s.in.epoch == r.Epoch {
			s.in.markTaken(t, list[:n])
			t.touchSession(s)
		}
	}
}

// Refuse rejects a message that arrived. Its sender gets code, one of the Refuse constants, instead of a delivery.
func (t *Table) Refuse(r Receipt, code uint8) {
	if s := t.sessions.Get(r.Session); s != nil && s.in.epoch == r.Epoch {
		s.in.refuse(r.End, code)
		t.touchSession(s)
	}
}

// Close settles all pending messages as Closed. It first sends the acknowledgements and control chunks that are still
// due, because the peers would otherwise never learn the outcome of their messages.
func (t *Table) Close() {
	for _, p := range t.inOrder() {
		for _, s := range p.sessions {
			s.out.probe.setPending(true) // no new message may leave with the last control chunks
			s.tx.sendLastChunks(t)
			if s.in.ack.at != 0 {
				s.in.ack.dueAt(t.now)
				s.acknowledge(t)
			}
			s.abandon(t, Closed)
		}
	}
}
