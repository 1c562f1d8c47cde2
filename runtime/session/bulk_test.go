package session

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/frame"
)

const ample = 100e6 // bytes a second

// longLink has the rates that browsers reach at a round trip of 100 ms.
var longLink = paths{direct: transport{100, 3500, 0}, relay: transport{100, 24_000, 0}, grant: ample}

func between(r *rand.Rand, low, high float64) float64 {
	return math.Round(low * math.Pow(high/low, r.Float64()))
}

func (x *transfer) reasons() (list []string) {
	for _, move := range x.ends[0].moves {
		list = append(list, move.Reason)
	}
	return list
}

func (x *transfer) checkAllArrived(t *testing.T) {
	t.Helper()
	x.check(t)
	if n := x.undelivered(); n != 0 {
		t.Errorf("%d messages did not arrive", n)
	}
}

func TestAFileTakesTheFasterPath(t *testing.T) {
	tier.Integration(t)
	all := []paths{
		longLink,
		{direct: transport{100, 100, 400}, relay: transport{100, 24_000, 100}},
		{direct: transport{100, 100, 400}, relay: transport{100, 500, 100}},
		{direct: transport{100, 1300, 0}, relay: transport{100, 24_000, 0}, shared: 25_000},
		{direct: transport{100, 1e5, 0}, relay: transport{100, 1e5, 0}, shared: 8000},
		{direct: transport{40, 2500, 0}, relay: transport{40, 250, 0}},
		{direct: transport{2, 16_000, 0}, relay: transport{2, 60_000, 0}},
	}
	for seed := range tier.EachSeed(12) {
		r := rand.New(rand.NewPCG(seed, 27))
		p := paths{
			direct: transport{uint64(between(r, 4, 200)), between(r, 500, 20_000), 0},
			relay:  transport{uint64(between(r, 10, 200)), between(r, 1000, 30_000), 0},
		}
		if seed%2 == 0 {
			p.shared = between(r, 1000, 30_000)
		}
		all = append(all, p)
	}
	for _, p := range all {
		t.Run(fmt.Sprint(p.direct, p.relay, p.shared), func(t *testing.T) {
			t.Parallel()
			const size = 64 << 20
			p.grant = 0
			direct := float64(newTransfer(p).send(size, "files"))
			p.relayOnly = true
			relay := float64(newTransfer(p).send(size, "files"))
			p.relayOnly, p.grant = false, ample
			x := newTransfer(p)
			took := float64(x.send(size, "files"))
			x.checkAllArrived(t)
			t.Logf("%v ms; direct %v, relay %v; %d bytes relayed", took, direct, relay, x.relayedBytes())
			moved := slices.Contains(x.reasons(), Faster)
			switch {
			case took > 1.05*direct:
				t.Error("it lost more than 5%")
			case p.direct.limit > 1.1*fastEnough && p.shared == 0 && moved:
				t.Error("it left a channel that is fast enough")
			case direct > 2.3*relay && p.direct.limit < fastEnough && (!moved || relay < 0.78*took):
				t.Error("it did not reach 0.78 of the relay")
			case direct < 1.7*relay && p.shared == 0 && (moved || x.relayedBytes() > size/3):
				t.Error("it used a relay that is not twice as fast")
			}
		})
	}
}

// On a lossy link, both paths are slow, and further connections take seconds to open.
func TestASlowRaceWaitsLongerForMoreConnections(t *testing.T) {
	x := newTransfer(paths{direct: transport{50, 120, 200}, relay: transport{50, 500, 100}, grant: 20e6})
	table := x.ends[0].table
	for stub := range table.channels.byStub {
		table.ChannelParallel(stub, false, true)
	}
	if took := x.send(4<<20, "files"); took > 15_000 || slices.Contains(x.reasons(), Faster) {
		t.Errorf("took %d ms; paths changed for %v", took, x.reasons())
	}
}

func TestTheRelayDoesNotWinWhileTheChannelTriesMoreConnections(t *testing.T) {
	x := newTransfer(longLink)
	table := x.ends[0].table
	setTrying := func(trying bool) {
		for stub := range table.channels.byStub {
			table.ChannelParallel(stub, false, trying)
		}
	}
	setTrying(true)
	if took := x.send(64<<20, "files"); took > 6000 || slices.Contains(x.reasons(), Faster) {
		t.Errorf("while trying: %d ms; paths changed for %v", took, x.reasons())
	}
	setTrying(false)
	x.send(64<<20, "files")
	if !slices.Contains(x.reasons(), Faster) {
		t.Errorf("afterwards: paths changed for %v", x.reasons())
	}
	x.checkAllArrived(t)
}

func TestJitterIsNoSharedLink(t *testing.T) {
	for seed := range tier.EachSeed(5) {
		x := newTransfer(paths{direct: transport{100, 60, 400}, relay: transport{100, 5000, 0}, grant: ample})
		x.r, x.links[0].jitter = rand.New(rand.NewPCG(seed, 30)), 120
		if took := x.send(16<<20, "files"); took > 25_000 || !slices.Contains(x.reasons(), Faster) {
			t.Errorf("seed %d: %d ms; paths changed for %v", seed, took, x.reasons())
		}
	}
}

func TestOnlyTheFileMovesAndThenReturns(t *testing.T) {
	x := newTransfer(longLink)
	x.chat(0, 50, x.now+3000)
	x.send(64<<20, "files")
	table, peer := x.ends[0].table, x.ends[0].peer
	for _, s := range table.Stats() {
		if s.Direct != (s.Lane == "") {
			t.Errorf("lane %q: direct is %v", s.Lane, s.Direct)
		}
	}
	if table.FasterRelay(peer) != modelRelay {
		t.Error("the relay is not reported")
	}
	x.runUntil(x.now + bulkLinger)
	if table.FasterRelay(peer) != 0 {
		t.Error("the relay is still reported")
	}
	x.send(2<<20, "files") // too small for a race: the result holds
	x.runUntil(x.now + 2*raceAgain)
	x.send(100_000, "files")
	if want := []string{Faster, "bulk-ended", Faster, "bulk-ended"}; !slices.Equal(x.reasons(), want) {
		t.Errorf("paths changed for %v", x.reasons())
	}
	if x.runUntil(x.now + 10_000); x.ends[0].wake != 0 {
		t.Errorf("an idle table asks to be woken at %d", x.ends[0].wake)
	}
	x.checkAllArrived(t)
}

func TestWhatMustNotMove(t *testing.T) {
	post := func(set CarrierSet, direct bool) func(*transfer) {
		return func(x *transfer) {
			e := x.ends[0]
			e.posted, e.open = e.posted+1, 1
			e.messages[e.posted] = modelMessage{name: "file", size: 16 << 20}
			e.table.Post(e.peer, Key{Set: set}, modelRelay, Message{
				Msg: e.posted, From: e.address(0), To: e.address(0), Size: 16 << 20, Deadline: 1e6, Direct: direct,
			})
			e.run()
			x.arm(e)
			x.runUntil(x.now + 20_000)
		}
	}
	for name, c := range map[string]struct {
		grant     uint64
		plaintext bool
		send      func(*transfer)
		moves     bool
	}{
		"an ordinary file":  {ample, false, post(Relay|Direct, false), true},
		"no grant":          {0, false, post(Relay|Direct, false), false},
		"too small a grant": {500_000, false, post(Relay|Direct, false), false},
		"no encryption":     {ample, true, post(Relay|Direct, false), false},
		"direct only":       {ample, false, post(Direct, false), false},
		"direct if it can":  {ample, false, post(Relay|Direct, true), false},
	} {
		p := paths{direct: transport{20, 1000, 0}, relay: transport{20, 24_000, 0}}
		p.grant, p.plaintext = c.grant, c.plaintext
		x := newTransfer(p)
		if c.send(x); x.err != "" || x.ends[0].open != 0 || (x.relayedBytes() > 0) != c.moves {
			t.Errorf("%s: %d bytes were relayed, %d messages are open %s", name, x.relayedBytes(), x.ends[0].open, x.err)
		}
	}
}

// relayFaults take the relay away for good, as far as bulk data goes.
var relayFaults = map[string]func(*transfer){
	"goes silent":      func(x *transfer) { x.links[0].stop(true) },
	"closes":           func(x *transfer) { x.cutRelay(1e7) },
	"restarts":         func(x *transfer) { x.cutRelay(300) },
	"slows down":       func(x *transfer) { transport{100, 200, 0}.attach(x.timed, x.links[0], nil) },
	"withdraws":        func(x *transfer) { x.grant(0, true) },
	"stops encrypting": func(x *transfer) { x.grant(ample, false) },
	"is full":          refuseWith(frame.NoticeFull),
	"forbids the peer": refuseWith(frame.NoticeForbidden),
	"lost the peer":    refuseWith(frame.NoticeNoRuntime),
}

func refuseWith(reason uint64) func(*transfer) {
	return func(x *transfer) {
		e := x.ends[0]
		x.links[0].passes = func(to, size int) bool {
			if to == 0 || size < 256 && reason == frame.NoticeFull {
				return true
			}
			x.after(20, func() {
				e.table.Advance(x.now)
				e.table.Notice(modelRelay, 1, reason)
				e.run()
				x.arm(e)
			})
			return false
		}
	}
}

func TestARelayThatFailsCostsLittle(t *testing.T) {
	tier.Integration(t)
	const size = 32 << 20
	p := longLink
	p.grant = 0
	direct := newTransfer(p).send(size, "files")
	for name, fault := range relayFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for i := range uint64(6) {
				at := []uint64{500, 1700, 0, 150, 900, 1300}[i] // before, in and after the race
				x := newTransfer(longLink)
				x.after(at, func() { fault(x) })
				x.last, x.gap = [2]uint64{}, [2]uint64{}
				took := x.send(size, "files")
				x.checkAllArrived(t)
				if took > direct+direct/20 || x.gap[1] > 1000 || x.ends[0].table.FasterRelay(x.ends[0].peer) != 0 {
					t.Errorf("at %d ms: %d ms and a gap of %d, direct %d; %v", at, took, x.gap[1], direct, x.reasons())
				}
				barred := name == "withdraws" || name == "stops encrypting"
				if n := len(x.relayed); barred && n > 0 && x.relayed[n-1].at > x.now-took+at {
					t.Errorf("at %d ms: payload still went by the relay", at)
				}
			}
		})
	}
}

func TestTheResultIsCheckedAgain(t *testing.T) {
	p := paths{direct: transport{40, 200, 0}, relay: transport{40, 1000, 0}, grant: ample}
	x := newTransfer(p)
	x.after(5000, func() { transport{40, 900, 0}.attach(x.timed, x.links[1], nil) })
	x.after(40_000, func() { p.direct.attach(x.timed, x.links[1], nil) })
	x.send(64<<20, "files")
	x.checkAllArrived(t)
	if !slices.Equal(x.reasons(), []string{Faster, "not-faster", Faster}) {
		t.Errorf("paths changed for %v", x.reasons())
	}
}

func TestSnapshotsChangeNoRace(t *testing.T) {
	for seed := range tier.EachSeed(6) {
		play := func(reloads bool) *transfer {
			r := rand.New(rand.NewPCG(seed, 29))
			x := newTransfer(paths{
				direct: transport{uint64(between(r, 20, 100)), between(r, 300, 3000), 200},
				relay:  transport{uint64(between(r, 20, 100)), between(r, 1000, 20_000), 100},
				grant:  uint64(between(r, 4e6, 20e6)),
			})
			x.after(r.Uint64N(2000), func() { x.pause(1, 300) })
			for at := uint64(0); at < 5000; at += 1 + r.Uint64N(100) {
				x.after(at, func() {
					if reloads {
						x.reload(x.ends[0])
					}
				})
			}
			x.send(8<<20, "a", "b")
			x.checkAllArrived(t)
			return x
		}
		a, b := play(false), play(true)
		if a.now != b.now || !slices.Equal(a.relayed, b.relayed) || len(a.relayed) == 0 {
			t.Errorf("seed %d: %d frames until %d ms, with snapshots %d until %d",
				seed, len(a.relayed), a.now, len(b.relayed), b.now)
		}
	}
}

// TestChatBesideAFileWithAGrant has one slow link for both paths. Chat must fare as it does without a grant.
func TestChatBesideAFileWithAGrant(t *testing.T) {
	tier.Integration(t)
	for _, c := range [][2]uint64{{125, 20}, {125, 150}, {125, 2}, {125, 75}, {250, 50}, {1250, 20}, {12_500, 20}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			rate, latency := c[0], c[1]
			play := func(grant, chatEvery uint64) (file, p99, worst uint64) {
				m := newTimed()
				k := m.addChannel(latency, 5)
				m.grant(grant, true)
				m.runUntil(2000)
				k.line = &timedLine{rate: rate}
				m.links[0].line = k.line
				m.ends[0].post(16<<20, 600_000, "files", 0)
				m.arm(m.ends[0])
				least := 16 << 20 / rate
				m.chat(0, chatEvery, m.now+least)
				m.runUntil(m.now + 3*least + 10_000)
				m.check(t)
				chat := m.latencies("")
				return m.latencies("files")[0], chat[len(chat)*99/100], chat[len(chat)-1]
			}
			file0, _, worst0 := play(0, 50)
			_, _, worst1 := play(0, 49) // the worst case depends on where a message falls between two frames
			worst0 = max(worst0, worst1)
			file, p99, worst := play(ample, 50)
			if p99 >= 500+latency || worst > worst0+110 || file > file0+max(file0/20, 100) {
				t.Errorf("file %d ms, chat p99 %d, worst %d; without a grant %d and %d", file, p99, worst, file0, worst0)
			}
		})
	}
}
