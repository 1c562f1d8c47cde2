//go:build amd64 || arm64

package damagetest

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// These faults have each made a node take a healthy file for damaged, or exit without the cause.
func TestSystemCallsAtKnownPoints(t *testing.T) {
	t.Parallel()
	const journal = "jetstream/$G/streams/hyroute_localhost_journal/"
	s := newCallSite(t, []*node{newNode(t)}, []string{"open", "read", "stat"})
	random := newRandom(0)
	for _, c := range []struct {
		stage stage
		fault callFault
		file  string
	}{
		{recovering, callFault{"read", unix.EIO, false}, "hyroute.key"},
		{recovering, callFault{"open", unix.EMFILE, true}, journal + "_test_N"},   // NATS skips the stream
		{recovering, callFault{"stat", unix.EIO, true}, "jetstream"},              // NATS omits the cause
		{creating, callFault{"open", unix.EROFS, true}, journal + "meta.inf.tmp"}, // leaves a stream without settings
	} {
		hit := newStrike(c.fault, c.file, 0)
		if hit.lasting {
			hit.duration = time.Second
		}
		t.Log(c.fault, "on", c.file, c.stage)
		outcome := s.pass(c.stage, hit, random)
		if !closed(hit.began) {
			t.Fatal("the fault has not struck")
		}
		t.Logf("%v; %s", hit, outcome)
		s.expectNoHarm(random)
	}
}
