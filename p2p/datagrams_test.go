package p2p

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/transport/v5/vnet"

	"github.com/hyroute/hyroute/stubs"
)

// withDatagrams runs a test on two stubs with open channels. sum adds up the first bytes of what arrives.
func withDatagrams(t *testing.T, delay time.Duration, test func(n *network, pair []*Stub, sum *atomic.Int32)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetworkWith(t, delay)
		defer n.router.Stop()
		a, b := twoSides(t, n.a, n.b)
		defer func() {
			n.cut.Store(true) // see outageOf
			a.endpoint.Close()
			b.endpoint.Close()
		}()
		var sum atomic.Int32
		add := func(e stubs.Event) {
			if d, ok := e.(stubs.Datagram); ok {
				sum.Add(int32(d.Data[0]))
			}
		}
		stubA, stubB := join(t, a, b, add, add)
		pair := []*Stub{stubA, stubB}
		for _, stub := range pair {
			stub.SendDatagrams(nil) // opens the channel
			time.Sleep(time.Second)
		}
		test(n, pair, &sum)
	})
}

func TestALostOrOversizedDatagramDelaysNoOther(t *testing.T) {
	withDatagrams(t, time.Millisecond, func(n *network, pair []*Stub, sum *atomic.Int32) {
		for _, stub := range pair {
			stub.SendDatagrams([][]byte{bytes.Repeat([]byte{50}, maxDatagram+1)})
			time.Sleep(time.Second)
			for _, value := range []byte{1, 100, 2} {
				n.cut.Store(value == 100)
				stub.SendDatagrams([][]byte{{value}})
				time.Sleep(1500 * time.Microsecond)
			}
			if got := sum.Load(); got != 3 {
				t.Errorf("the datagrams add up to %d, want 3", got)
			}
			time.Sleep(10 * time.Second) // the lost one may be repeated
			sum.Store(0)
		}
	})
}

func TestDatagramsCostNoMoreAfterMinutes(t *testing.T) {
	const perMinute = 1800
	for loss, limit := range map[int]float64{0: 1.7, 5: 1.9} {
		withDatagrams(t, 30*time.Millisecond, func(n *network, pair []*Stub, sum *atomic.Int32) {
			var packets, size atomic.Int32
			random := rand.New(rand.NewPCG(1, 1))
			n.router.AddChunkFilter(func(c vnet.Chunk) bool {
				packets.Add(1)
				size.Add(int32(28 + len(c.UserData())))
				return random.IntN(100) >= loss
			})
			for minute := range 5 {
				for range perMinute {
					pair[0].SendDatagrams([][]byte{bytes.Repeat([]byte{1}, 40)})
					time.Sleep(time.Minute / perMinute)
				}
				each := float64(packets.Swap(0)) / perMinute
				t.Logf("%d%% loss, minute %d: %.2f packets and %d IP bytes each", loss, minute+1, each, size.Swap(0)/perMinute)
				if arrived := sum.Swap(0); each > limit || arrived < perMinute*9/10 {
					t.Errorf("%d arrived, for more than %.1f packets each", arrived, limit)
				}
			}
		})
	}
}
