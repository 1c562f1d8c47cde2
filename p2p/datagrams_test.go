package p2p

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/stubs"
)

func TestALostDatagramIsNotRepeatedAndDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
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
		stubA.SendDatagrams(nil) // opens the channel
		time.Sleep(time.Second)
		for _, stub := range []*Stub{stubA, stubB} {
			for _, value := range []byte{1, 100, 2} {
				n.cut.Store(value == 100)
				stub.SendDatagrams([][]byte{{value}})
				time.Sleep(10 * time.Millisecond)
			}
			atOnce := sum.Load()
			time.Sleep(10 * time.Second)
			if finally := sum.Swap(0); atOnce != 3 || finally != 3 {
				t.Errorf("the datagrams add up to %d, and later to %d; want 3", atOnce, finally)
			}
		}
	})
}
