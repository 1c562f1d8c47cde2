package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/frame"
)

// Times are in ms.
const (
	lateRelay     = 700     // each way, so that a round trip takes longer than Numbers.MinRTO
	longDeadline  = 600_000 // outlasts every run
	shortDeadline = 2000    // can end in an outage, which suspends the session
)

// outageWorld is a timed world with a lone relay, which fails while bursts of messages are posted.
type outageWorld struct {
	*timed
	relay     *timedLink
	lanes     int
	mayExpire map[string]bool // by message
	backsOff  bool            // an end has had reason to lengthen its timeout: overload, or silence without a notice
}

// Nothing is posted after the last outage, because new traffic would restart a session that has stalled.
func TestModelSessionsResumeAfterOutages(t *testing.T) {
	tier.Integration(t)
	const newLaneWaitsForRoom = 6678 // a rare seed
	for _, seed := range append(slices.Collect(tier.EachSeed(1000)), newLaneWaitsForRoom) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newOutageWorld(seed)
			outages := []func(){w.fillBuffer, w.loseFrames, w.loseFrames, w.replaceSocket, w.replaceSocket}
			for range 1 + w.r.IntN(3) {
				w.runUntil(w.now + w.duration()/16)
				w.postFor(w.r.Uint64N(4 * w.relay.latency))
				outages[w.r.IntN(len(outages))]()
			}
			end := w.now
			w.runUntil(end + longDeadline/2)
			w.check(t) // fails if a message is never settled
			w.checkRecovery(t, end)
		})
	}
}

func newOutageWorld(seed uint64) *outageWorld {
	m := newTimed()
	m.r = rand.New(rand.NewPCG(seed, 7))
	w := &outageWorld{timed: m, relay: m.links[0], mayExpire: map[string]bool{}}
	w.lanes = []int{1, 1, 2, 3, 3, 60}[m.r.IntN(6)]
	w.relay.latency = []uint64{1, 20, 40, 100, lateRelay}[m.r.IntN(5)]
	w.backsOff = w.relay.latency == lateRelay
	if m.r.IntN(2) == 0 {
		m.ends[0].table.Serve(modelRelay)
	}
	if m.r.IntN(4) == 0 { // the outages hit the first contact
		w.backsOff = true // the node sends no notice about a peer that has no handle yet
		return w
	}
	for _, e := range m.ends {
		w.post(e, 1+m.r.IntN(1_000_000), longDeadline, 0) // a large message raises the path's limit
	}
	m.runUntil(15_000)
	return w
}

func (w *outageWorld) post(e *modelEnd, size int, deadline uint64, lane int) {
	e.post(size, deadline, fmt.Sprint(lane), 0)
	w.mayExpire[e.messages[e.posted].name] = deadline == shortDeadline
	w.arm(e)
}

// postFor runs the world for so many ms. Either end may post a few bursts, each on one lane or across the lanes.
func (w *outageWorld) postFor(ms uint64) {
	sizes := []int{100, 3000, 40_000, 150_000}
	for range w.r.IntN(5) {
		e := w.ends[w.r.IntN(2)]
		lane := w.r.IntN(w.lanes)
		stride := w.r.IntN(2)
		size := 1 + w.r.IntN(sizes[w.r.IntN(len(sizes))])
		count := 1 + w.r.IntN(min(80, 1+150_000/size))
		deadline := []uint64{longDeadline, longDeadline, longDeadline, shortDeadline}[w.r.IntN(4)]
		lazy := w.r.IntN(3) == 0
		w.after(w.r.Uint64N(ms+1), func() {
			e.lazy = lazy
			for i := range count {
				w.post(e, size, deadline, (lane+i*stride)%w.lanes)
			}
		})
	}
	w.runUntil(w.now + ms)
}

// duration draws a time of up to 16 s, of which short ones are as likely as long ones.
func (w *outageWorld) duration() uint64 { return w.r.Uint64N(1 << w.r.IntN(15)) }

// fillBuffer lets the node refuse the frames for one end for a while.
func (w *outageWorld) fillBuffer() {
	side := w.r.IntN(2)
	w.backsOff = true
	w.relay.notice[side] = frame.NoticeFull
	w.postFor(w.duration())
	w.relay.notice[side] = 0
}

// loseFrames lets frames vanish without a notice, in directions that change.
func (w *outageWorld) loseFrames() {
	w.backsOff = true
	for range 1 + w.r.IntN(3) {
		w.relay.pass = [2]bool{w.r.IntN(2) == 0, w.r.IntN(2) == 0}
		w.postFor(w.r.Uint64N(5000))
	}
	w.relay.pass = [2]bool{true, true}
}

// replaceSocket lets side 1's socket die in silence, until that side opens a new one. Side 0 may miss the notice.
func (w *outageWorld) replaceSocket() {
	peer, lost := w.ends[0], w.ends[1]
	w.relay.stop(true)
	w.relay.socket++
	w.postFor(w.r.Uint64N(15_000))

	lost.table.Advance(w.now)
	lost.table.RelayGone(modelRelay)
	lost.run()
	w.arm(lost)
	noticed := peer.table.server.enabled || w.r.IntN(4) > 0 // a server gets every notice
	if noticed {
		w.relay.notice[lost.side] = frame.NoticeNoRuntime
		w.notify(peer, frame.NoticeNoRuntime)
	} else {
		w.backsOff = true
	}
	w.postFor(w.duration())

	w.relay.notice[lost.side] = 0
	w.relay.pass = [2]bool{true, true}
	lost.relayOpened()
	w.arm(lost)
}

// checkRecovery requires that only short deadlines reject messages. After the given time, deliveries may take
// one timeout and the round trips in which the path's limit grows again.
func (w *outageWorld) checkRecovery(t *testing.T, end uint64) {
	timeout := 2 * w.numbers().MinRTO // doubled once
	if w.backsOff {
		timeout = w.numbers().MaxRTO
	}
	const roundTrips = 20
	limit := timeout + roundTrips*2*(w.relay.latency+w.relay.jitter)
	for _, r := range w.records {
		if r.Outcome == history.OutcomeRejected && !w.mayExpire[r.Message] {
			t.Fatalf("message %s is rejected: %s", r.Message, r.Reason)
		}
		if r.Kind == history.Delivered && r.At > end+limit {
			t.Fatalf("message %s arrived %d ms after the outage, the limit is %d", r.Message, r.At-end, limit)
		}
	}
}

// returnFrame is the node's answer to a frame that it does not forward.
func (m *timed) returnFrame(e *modelEnd, l modelLetter, reason uint64) {
	socket := m.links[0].socket
	m.after(m.links[0].latency, func() {
		if e.side == 1 && m.links[0].socket != socket {
			return // the notice was in the socket that died
		}
		e.table.Advance(m.now)
		e.table.Returned(modelRelay, l.handle, reason, l.head[:min(len(l.head), frame.NoticeHead)])
		m.notify(e, reason)
	})
}

func (m *timed) notify(e *modelEnd, reason uint64) {
	e.table.Advance(m.now)
	e.table.Notice(modelRelay, e.table.relays.findOrAdd(modelRelay).out[e.peer], reason)
	e.run()
	m.arm(e)
}
