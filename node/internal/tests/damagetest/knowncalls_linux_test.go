//go:build amd64 || arm64

package damagetest

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// These faults at the start after a kill have each made a node lose data, or take a healthy file for damaged.
func TestSystemCallsAtKnownPoints(t *testing.T) {
	t.Parallel()
	const journal = "jetstream/$G/streams/hyroute_localhost_journal/"
	s := newCallSite(t, []*node{newNode(t)}, []string{"open", "read", "stat"})
	random := newRandom(0)
	for _, hit := range []*strike{
		newStrike(callFault{"read", unix.EIO, false}, "hyroute.key", 0),
		newStrike(callFault{"open", unix.EMFILE, true}, journal+"_test_N", 0), // NATS skips the stream
		newStrike(callFault{"stat", unix.EIO, true}, "jetstream", 0),          // NATS omits the cause
	} {
		if hit.lasting {
			hit.duration = time.Second
		}
		t.Log(hit.callFault, "on", hit.file)
		outcome := s.pass(recovering, hit, random)
		if !closed(hit.began) {
			t.Fatal("the fault has not struck")
		}
		t.Logf("%v; %s", hit, outcome)
		s.expectNoHarm(random)
	}
}
