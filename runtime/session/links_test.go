package session

import (
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// A wire moves so many bytes a ms in each direction, behind a queue without end.
type wire struct {
	rate float64
	busy [2]float64
}

func (w *wire) pass(to int, at float64, size int) float64 {
	w.busy[to] = max(w.busy[to], at) + float64(size)/w.rate
	return w.busy[to]
}

// A transport is TCP or SCTP: it doubles its rate each round trip at first, up to a limit, and then uses a wire.
type transport struct {
	roundTrip uint64
	limit     float64 // bytes a ms
	stall     uint64  // ms for which one frame in 30 holds up all later ones, as a loss does
}

func (x transport) attach(m *timed, k *timedLink, w *wire) {
	var own wire
	sent := [2]float64{20_000, 20_000}
	k.latency, k.jitter = x.roundTrip/2, 0
	k.leaves = func(to, size int) uint64 {
		own.rate = min(x.limit, sent[to]/float64(x.roundTrip))
		sent[to] += float64(size)
		at := own.pass(to, float64(m.now), size)
		if w != nil { // the wire orders frames as they are given, so the slower of the two counts
			at = max(at, w.pass(to, float64(m.now), size))
		}
		if x.stall > 0 && size > 1000 && m.r.IntN(30) == 0 {
			at += float64(x.stall)
		}
		return uint64(at)
	}
}

// paths describe both ways to a peer.
type paths struct {
	direct, relay transport
	shared        float64 // rate of a wire that both use; 0: none
	grant         uint64  // bytes a second
	relayOnly     bool
	plaintext     bool
}

// A transfer is a timed world in which side 0 sends files.
type transfer struct {
	*timed
	relayed []relayedFrame // with payload, since the paths were ready
}

type relayedFrame struct {
	at   uint64
	size int
}

func newTransfer(p paths) *transfer {
	x := &transfer{timed: newTimed()}
	var shared *wire
	if p.shared > 0 {
		shared = &wire{rate: p.shared}
	}
	p.relay.attach(x.timed, x.links[0], shared)
	x.grant(p.grant, !p.plaintext)
	x.chat(0, 0, 0)
	if !p.relayOnly {
		p.direct.attach(x.timed, x.addChannel(p.direct.roundTrip/2, 0), shared)
	}
	x.runUntil(6000)
	x.links[0].passes = func(to, size int) bool {
		if to == 1 && size > 1000 {
			x.relayed = append(x.relayed, relayedFrame{x.now, size})
		}
		return true
	}
	x.ends[0].moves = nil
	return x
}

// grant does what the node and the host do for side 0 on a new socket.
func (m *timed) grant(rate uint64, encrypted bool) {
	e := m.ends[0]
	e.table.Advance(m.now)
	e.table.RelayGranted(modelRelay, rate)
	e.table.peer(e.peer, modelRelay).relays[0].encrypted = encrypted
	e.run()
	m.arm(e)
}

const filePiece = 59_000

// send sends a file in each lane as a stream does, and returns the ms until all have arrived.
func (x *transfer) send(size int, lanes ...string) uint64 {
	e, from := x.ends[0], x.now
	left := map[string]int{}
	for _, lane := range lanes {
		left[lane] = size
	}
	for busy := true; busy && x.err == "" && x.now < from+3_000_000; x.runUntil(x.now + 5) {
		busy = false
		for _, lane := range lanes {
			session := func() *Session {
				return e.table.admission.session(e.table.peers.byURL[e.peer], Key{Relay | Direct, lane})
			}
			for ; left[lane] > 0 && !x.frozen[0] && session().out.queue.len() < 16; left[lane] -= filePiece {
				e.post(filePiece, 3_000_000, lane, 0)
				x.arm(e)
			}
			busy = busy || left[lane] > 0 || !session().idle()
		}
	}
	return x.now - from
}

func (x *transfer) relayedBytes() (n int) {
	for _, f := range x.relayed {
		n += f.size
	}
	return n
}

// undelivered counts the messages that were posted and did not arrive.
func (m *timed) undelivered() int {
	v := history.Check(m.records, history.Options{OneClock: true, Refusals: true})
	return v.Summary.Posted - v.Summary.Delivered
}

// reload replaces an end's table by one that is read from its snapshot.
func (m *timed) reload(e *modelEnd) {
	w := snapshot.Writer()
	e.table.Snapshot(w)
	r := snapshot.Reader(w.Bytes())
	e.table = New(e.url, 0, e.table.random, m.numbers())
	if e.table.Snapshot(r); r.Err() != nil {
		m.fail("%v", r.Err())
	}
}

// pause stops a side for a while. What arrived meanwhile is then read at once, before its timer fires.
func (m *timed) pause(side int, ms uint64) {
	m.frozen[side] = true
	m.after(ms, func() {
		m.frozen[side] = false
		for _, k := range m.links {
			for _, l := range k.held[side] {
				m.ends[side].receive(l)
			}
			k.held[side] = nil
		}
		m.ends[side].tick()
		m.arm(m.ends[side])
	})
}
