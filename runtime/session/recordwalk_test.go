package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

// A backlogWalk does random things to a pair with idle lanes and slow listeners. The lists of its peers and sessions
// get long enough to need marks of their own, and the records of side 0 are checked after each step.
type backlogWalk struct {
	*pair
	draw     *rand.Rand
	held     [2][]Receipt
	messages uint64
}

func oneOf[T any](w *backlogWalk, choices ...T) T { return choices[w.draw.IntN(len(choices))] }

func (w *backlogWalk) limit(table *Table) {
	table.numbers.Unindexed = 1
	table.numbers.Flows = 6
	table.numbers.PeerSessions = 9
}

func (w *backlogWalk) burst(side int, lane string, count int) {
	table := w.sides[side]
	for range count {
		w.messages++
		m := Message{
			Msg: w.messages, From: table.self, To: address.MustParse(fmt.Sprint("hyperty://d/", w.draw.IntN(8))),
			Size: oneOf(w, 10, 10, 10, 3000), Deadline: w.now + oneOf[uint64](w, 500, 3000, 20_000),
			Sliding: oneOf[uint64](w, 0, 1000),
		}
		table.Post(w.urls[1-side], Key{Relay | Direct, lane}, relayStub, m)
		w.run(side)
	}
}

func (w *backlogWalk) finish(side int) {
	for range min(len(w.held[side]), 1+w.draw.IntN(8)) {
		i := w.draw.IntN(len(w.held[side]))
		if code := oneOf[uint8](w, 0, 0, RefuseFailed, RefuseMoved); code != 0 {
			w.sides[side].Refuse(w.held[side][i], code)
		} else {
			w.sides[side].Taken(w.held[side][i])
		}
		w.held[side] = slices.Delete(w.held[side], i, i+1)
	}
}

func (w *backlogWalk) reconnect(side int) {
	for _, stub := range []uint64{relayStub, otherStub} {
		w.sides[side].RelayOpened(stub)
		w.sides[side].HandleNamed(stub, 5, w.urls[1-side])
	}
}

func (w *backlogWalk) disturb(side int) {
	table, peer := w.sides[side], w.urls[1-side]
	switch w.draw.IntN(10) {
	case 0, 1:
		w.dead[oneOf[uint64](w, relayStub, relayStub, channelStub)] = true
	case 2:
		table.Notice(relayStub, table.relays.findOrAdd(relayStub).out[peer], frame.NoticeNoRuntime)
	case 3:
		w.reconnect(side)
	case 4:
		w.held[side] = nil
		table.Restored(table.wall+w.now, func(stub uint64) uint64 { return stub })
		w.reconnect(side)
	case 5:
		w.held[1] = nil
		w.sides[1] = New(w.urls[1], table.wall+1000, random.New(w.draw.Uint64()), DefaultNumbers())
		w.limit(w.sides[1])
		w.sides[1].Advance(w.now)
		w.reconnect(1)
	case 6:
		if len(table.channels.byStub) == 0 {
			w.channel()
		} else {
			table.ChannelGone(channelStub, "closed")
		}
	case 7:
		w.messages++
		m := Message{Msg: w.messages, From: table.self, To: peer, Size: 1, Deadline: w.now + 1000}
		table.Post(peer, Key{Set: Relay}, otherStub, m)
	case 8:
		w.burst(side, fmt.Sprint("new-", w.messages), 1)
	case 9:
		table.Moved(peer, address.MustParse("hyperty://d/0"))
	}
}

func (w *backlogWalk) act() {
	side := w.draw.IntN(2)
	w.sides[side].Advance(w.now)
	w.sides[side].SocketMoved(oneOf(w, 0, w.now)) // so that queued messages slide too
	switch n := w.draw.IntN(12); {
	case n < 4:
		w.burst(side, "", w.draw.IntN(12))
	case n < 8:
		w.finish(side)
	case n < 10:
		w.disturb(side)
	case n < 11:
		clear(w.dead)
	default: // these walks are too short for compaction to start by itself
		for _, s := range w.sides[side].sessions.byID.Values() {
			w.sides[side].markSession(s)
			s.out.chunks.compact(s.out.seen, 0)
		}
	}
	w.run(side)
	w.until(w.now + 1<<w.draw.IntN(11))
}

func TestRecordsAddUpBesideBacklogsAndIdleLanes(t *testing.T) {
	for seed := range tier.EachSeed(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &backlogWalk{pair: newTwoRelays(t), draw: rand.New(rand.NewPCG(seed, 3))}
			w.recorders[0] = recorder{table: w.sides[0], eachStep: true}
			for _, table := range w.sides {
				w.limit(table)
			}
			for lane := range 6 {
				w.burst(0, fmt.Sprint(lane), 1)
			}
			w.until(w.now + 1000)
			w.arrive = func(table *Table, a *Arrived) {
				side := slices.Index(w.sides[:], table)
				w.held[side] = append(w.held[side], a.Receipt)
			}
			for range 80 {
				w.act()
			}
		})
	}
}
