//go:build amd64 || arm64

package damagetest

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const journalDir = "jetstream/$G/streams/hyroute_localhost_journal/"

// These faults have each made a node take a healthy file for damaged, or exit without the cause.
func TestSystemCallsAtKnownPoints(t *testing.T) {
	t.Parallel()
	s := newCallSite(t, []*node{newNode(t)}, []string{"open", "read", "stat"})
	s.strikeAt(creating, callFault{"stat", unix.EIO, false}, journalDir+"meta.inf") // shows at the next start
	s.strikeAt(recovering, callFault{"read", unix.EIO, false}, "hyroute.key")
	s.strikeAt(recovering, callFault{"open", unix.EMFILE, true}, journalDir+"_test_N") // NATS skips the stream
	s.strikeAt(recovering, callFault{"stat", unix.EIO, true}, "jetstream")             // NATS omits the cause
	s.strikeAt(recovering, callFault{"stat", unix.EROFS, true}, ".")
	s.strikeAt(creating, callFault{"open", unix.EROFS, true}, journalDir+"meta.inf.tmp") // the settings stay missing
}

func TestSystemCallsWhileAMemberCreatesAReplica(t *testing.T) {
	skipUnlessSweepingCalls(t)
	t.Parallel()
	s := newCallSite(t, newMembers(t), []string{"getdents", "mkdir"})
	s.strikeAt(creating, callFault{"getdents", unix.EIO, true}, "jetstream/$SYS/_js_/STREAM/msgs")
	s.strikeAt(creating, callFault{"mkdir", unix.ENOSPC, false}, journalDir+"msgs")
}

// strikeAt hits the first call on that kind of file.
func (s *callSite) strikeAt(at stage, fault callFault, file string) {
	random := newRandom(0)
	hit := newStrike(fault, file, 0)
	if hit.lasting {
		hit.duration = time.Second
	}
	s.t.Log(fault, "on", file, at)
	outcome := s.pass(at, hit, random)
	if !closed(hit.began) {
		s.t.Fatal("the fault has not struck")
	}
	s.t.Logf("%v; %s", hit, outcome)
	s.expectNoHarm(random)
}
