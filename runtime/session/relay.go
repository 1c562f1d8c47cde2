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
		relayed := p.findRelay(stub)
		// The node reports that a peer has left only on a socket that has defined a handle for that peer. A PING
		// defines the handle again. The PING also finds out whether the peer left, or returned, while the old socket
		// was losing messages.
		_, watched := oldOut[p.url]
		if relayed.checkAt != 0 || watched && (!p.gone || t.now < p.absentSince+recentWindow) {
			relayed.scheduleCheck(t.now)
		}
		relayed.reopened(&t.env)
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
		if r := p.findRelay(stub); r.checkAt != 0 {
			count++
			delay := wait + checkGap*uint64(max(count-promptChecks, 0))
			r.scheduleCheck(t.now + delay)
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
	if c := t.channels.byStub[stub]; c != nil {
		c.setBlocked(&t.env, blocked)
		t.work.schedule(c.path.peer)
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
