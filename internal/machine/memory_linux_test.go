package machine

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/wasmtest"
)

// limitAddressSpace lets the process map so many more bytes, until the test ends.
func limitAddressSpace(t *testing.T, more uint64) {
	statm, err := os.ReadFile("/proc/self/statm")
	testbed.Check(t, err)
	var pages uint64
	_, err = fmt.Sscan(string(statm), &pages)
	testbed.Check(t, err)
	var before unix.Rlimit
	testbed.Check(t, unix.Getrlimit(unix.RLIMIT_AS, &before))
	limit := unix.Rlimit{Cur: pages*uint64(os.Getpagesize()) + more, Max: before.Max}
	testbed.Check(t, unix.Setrlimit(unix.RLIMIT_AS, &limit))
	t.Cleanup(func() { testbed.Check(t, unix.Setrlimit(unix.RLIMIT_AS, &before)) })
}

func TestInstancesAreRefusedBeforeTheAddressSpaceEnds(t *testing.T) {
	tier.Integration(t)
	first := moduleMachine(t, Options{})
	limitAddressSpace(t, 768<<20)
	for count := 0; ; count++ {
		m, _, err := Module(wasmtest.Module(t), config(), Options{})
		if err == nil {
			t.Cleanup(func() { m.Close() })
			continue
		}
		if !errors.Is(err, unix.ENOMEM) || count < 20 {
			t.Fatalf("after %d instances: %v", count, err)
		}
		break
	}
	heap, err := mapAnonymous(64 << 20)
	testbed.Check(t, err)
	unmap(heap)
	play(t, first, script(t))
}
