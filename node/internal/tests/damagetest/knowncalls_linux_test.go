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
	s := newCallSite(t, []*node{newNode(t)}, []string{"open", "read", "fstat", "getdents"})
	random := newRandom(0)
	for _, hit := range []*strike{
		newStrike(callFault{"read", unix.EIO, false}, "hyroute.key", 0),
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
