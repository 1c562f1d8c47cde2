package p2p

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// The allocation takes two round trips of 60 ms.
func TestClosingAtAnyMomentOfSetUpLeavesNoAllocation(t *testing.T) {
	closedWithAllocation := 0
	for after := 5 * time.Millisecond; after < 200*time.Millisecond; after += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			router := newRouter(t)
			server, servers := startTURN(t, router)
			a := newSideOn(t, router, "10.0.0.1", func(o *Options) { o.RelayOnly = true })
			b := newSideOn(t, router, "10.0.0.2", func(*Options) {})
			a.other = b
			a.filter = func(*message.Envelope) bool { return false }
			a.endpoint.SetICEServers(servers)
			testbed.Check(t, router.Start())

			a.endpoint.Dial(b.runtime, 1, func(stubs.Event) {})
			synctest.Wait()
			a.endpoint.SetICEServers(nil) // a renewal must not hide the credentials of the allocation
			time.Sleep(after)
			closedWithAllocation += server.AllocationCount()
			a.endpoint.Close()
			time.Sleep(time.Second)
			if count := server.AllocationCount(); count != 0 {
				t.Errorf("closing after %v leaves %d allocations", after, count)
			}
			testbed.Check(t, router.Stop())
		})
	}
	if closedWithAllocation == 0 {
		t.Error("no connection got as far as an allocation")
	}
}
