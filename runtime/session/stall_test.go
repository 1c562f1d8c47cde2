package session

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// TestPausedHostsKeepTheirFlight lets a host run only now and then. Each turn must move far more than the least flight.
func TestPausedHostsKeepTheirFlight(t *testing.T) {
	for _, roundTrip := range []uint64{2, 100} {
		for _, pause := range []uint64{100, 300, 800, 2000} {
			for _, sides := range [][]int{{0}, {1}, {0, 1}} {
				for _, relayOnly := range []bool{true, false} {
					link := transport{roundTrip, 10_000, 0}
					x := newTransfer(paths{direct: link, relay: link, relayOnly: relayOnly})
					for _, side := range sides {
						x.pauseOften(side, pause)
					}
					const size = 16 << 20
					perTurn := size * pause / x.send(size, "files")
					x.checkAllArrived(t)
					if perTurn < 3*uint64(DefaultNumbers().LeastFlight) {
						t.Errorf("%d ms, pauses of %d ms on sides %v, relay only %v: %d bytes a turn",
							roundTrip, pause, sides, relayOnly, perTurn)
					}
				}
			}
		}
	}
}

func (m *timed) pauseOften(side int, about uint64) {
	var again func()
	again = func() {
		length := about/2 + m.r.Uint64N(about)
		m.pause(side, length)
		m.after(length+50, again)
	}
	m.after(500+uint64(side)*about/2, again)
}

// TestLossesBuildNoQueue has a slow channel whose losses hold up all frames behind them, which looks like a pause.
func TestLossesBuildNoQueue(t *testing.T) {
	for _, link := range []transport{{100, 100, 400}, {40, 125, 300}, {40, 1250, 300}} {
		t.Run(fmt.Sprint(link), func(t *testing.T) {
			x := newTransfer(paths{direct: link, relay: link})
			x.cutRelay(1e7)
			x.chat(0, 50, x.now+30_000)
			x.send(int(link.limit)*30_000, "files")
			x.check(t)
			chat := x.latencies("")
			if median, p99 := chat[len(chat)/2], chat[len(chat)*99/100]; median > 500 || p99 > 500+3*link.stall {
				t.Errorf("chat took %d ms in the median, and %d at p99", median, p99)
			}
		})
	}
}

// TestOthersTrafficLeavesTheRelayItsShare has a link whose queue other programs fill and empty. Sending less does not
// shorten that delay, so the path must move at least what the slowest link does.
func TestOthersTrafficLeavesTheRelayItsShare(t *testing.T) {
	for seed := range tier.EachSeed(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		x := newTransfer(paths{relay: transport{80, 25, 0}, relayOnly: true})
		var queue, changesAt uint64
		alone := x.links[0].leaves
		x.links[0].leaves = func(to, size int) uint64 {
			if x.now >= changesAt {
				queue = random.Uint64N(1000)
				changesAt = x.now + 500
			}
			return alone(to, size) + queue
		}
		const size = 4 << 20
		rate := float64(size) / float64(x.send(size, "files"))
		x.checkAllArrived(t)
		if rate < slowestRate {
			t.Errorf("seed %d: %.1f bytes a ms", seed, rate)
		}
	}
}

// TestFlightRecoversFromMeasuringTheBase has frames of the largest size, which overshoot the halved limit the most.
func TestFlightRecoversFromMeasuringTheBase(t *testing.T) {
	for limit := 2500.0; limit < 3400; limit += 130 {
		x := newTransfer(paths{direct: transport{124, limit, 0}, relay: transport{124, limit, 0}})
		x.send(8<<20, "files")
		const size = 48 << 20
		if share := size / float64(x.send(size, "files")) / limit; share < 0.96 {
			t.Errorf("%.2f of %v bytes a ms", share, limit)
		}
	}
}
