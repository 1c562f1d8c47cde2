//go:build amd64 || arm64

package damagetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const journalDir = "jetstream/$G/streams/hyroute_localhost_journal/"

// These faults have each made a node take a healthy file for damaged, or exit without the cause.
func TestSystemCallsAtKnownPoints(t *testing.T) {
	tier.Integration(t)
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
	tier.Long(t)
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

// knownFailures are the seeds in which fstat fails. nats-server's loadBlock then takes a block file for empty, and its
// messages are dropped. Whether a seed meets that call depends on timing. So the sweeps spare the block files in these
// seeds and must pass, and the test below aims at that call and must lose data.
var knownFailures = []int{151, 152, 153, 154, 155, 156, 157, 158}

func isBlock(path string) bool { return strings.HasSuffix(path, ".blk") }

func TestSystemCallsThatFailInsideNATS(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, seed := range knownFailures {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			harmed := harmsARecovery(t, faultOf(seed))
			if !harmed {
				t.Errorf("%v does no harm any more; remove it from knownFailures and from the docs", faultOf(seed))
			}
		})
	}
}

// harmsARecovery applies a fault to each call on the journal's files in turn, until the node reports a loss.
func harmsARecovery(t *testing.T, fault callFault) bool {
	n := newNode(t)
	calls := &injector{}
	intercept(t, n, []string{fault.call}, calls.decide)
	startAll(n)
	w := &workload{}
	for skip := 0; ; skip++ {
		w.send(n)
		n.stop(true)
		hit := newStrike(fault, journalDir+"msgs/N.blk", skip)
		if fault.lasting {
			hit.duration = time.Second
		}
		calls.set(recovering, hit)
		err := n.Start()
		calls.set("", nil)
		if !closed(hit.began) {
			testbed.Check(t, err)
			return false
		}
		if err != nil { // it may have exited with the cause
			n.stop(true)
			err = n.Start()
		}
		if claimOfDamage.MatchString(n.Output()) {
			return true
		}
		testbed.Check(t, err)
	}
}
