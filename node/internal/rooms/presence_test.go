package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/node/internal/services/servicestest"
	"github.com/hyroute/hyroute/runtime/address"
)

type countingNode struct {
	servicestest.NoNode
	rechecks *int
}

func (n countingNode) Recheck(address.Address) { *n.rechecks++ }

type laggingNode struct {
	services.Node
	watch *lag.Watch
}

func (n laggingNode) GraceExtension(since time.Time) time.Duration { return n.watch.Extension(since) }

// newWatchedPair is newPair with what the removal of a member needs. The service is paused except in runFor.
func newWatchedPair() (s *Service, a, b *member, rechecks *int) {
	a, b = newPair()
	s = a.room.service
	rechecks = new(int)
	s.options.Grace = defaultGrace
	s.options.Observer = noObserver{}
	s.options.Node = countingNode{rechecks: rechecks}
	s.members = map[string]*member{"a": a, "b": b}
	s.byRuntime = map[string][]*member{}
	s.outages.Mark()
	b.unreserve = func() {}
	return s, a, b, rechecks
}

func (s *Service) runFor(d time.Duration) {
	for range d / reviewInterval {
		time.Sleep(reviewInterval)
		synctest.Wait()
		s.locked(s.review)
	}
}

func TestAPauseOfTheServiceDoesNotCountAgainstAnAbsentMember(t *testing.T) {
	for _, pause := range []time.Duration{0, 2 * time.Second, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s, _, b, rechecks := newWatchedPair()
			s.locked(b.disconnected)
			time.Sleep(pause)
			s.runFor(pause + defaultGrace - time.Second)
			s.locked(func() {
				if b.removed {
					t.Errorf("removed too soon after a pause of %v", pause)
				}
			})
			s.runFor(2 * time.Second)
			if !b.removed || *rechecks != 1 {
				t.Errorf("after a pause of %v: removed: %v, with %d notices", pause, b.removed, *rechecks)
			}
		})
	}
}

func TestEndlessLagKeepsAnAbsentMemberForOneMoreMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, b, _ := newWatchedPair()
		var stuck lag.Watch
		stuck.Mark()
		s.options.Node = laggingNode{s.options.Node, &stuck}
		s.locked(b.disconnected)
		s.runFor(lag.MaxExtension + defaultGrace - time.Second)
		s.locked(func() {
			if b.removed {
				t.Error("removed too soon")
			}
		})
		s.runFor(time.Second)
		if !b.removed {
			t.Error("not removed")
		}
	})
}

func TestRecoveryWaitsWhileMembersOfOtherRoomsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, _, _ := newWatchedPair()
		resume := func(r *room) {
			s.locked(func() { r.recovery.admit("c", &roomwire.Request{Number: 3, Epoch: 1, Digest: 3 + 4}) })
		}
		resume(a.room)
		for _, name := range []string{"one", "two", "three"} {
			s.runFor(defaultGrace - time.Second)
			other := newRoom(s, name)
			other.partition = a.room.partition
			resume(other)
		}
		s.locked(func() {
			if !a.room.recovery.active() {
				t.Error("the room gave up its missing member")
			}
		})
		s.runFor(defaultGrace)
		if a.room.recovery.active() {
			t.Error("the room still waits")
		}
	})
}

func TestAMemberThatCannotResumeStillStartsTheRecovery(t *testing.T) {
	for late, wantResumed := range map[time.Duration]bool{time.Second: true, 2 * defaultGrace: false} {
		synctest.Test(t, func(t *testing.T) {
			s, a, _, _ := newWatchedPair()
			recovery := &a.room.recovery
			s.locked(func() {
				recovery.admit(a.id, &roomwire.Request{Epoch: 1})
				_ = a.room.publish(a, &roomwire.Batch{Seq: 1, View: 3, Body: []byte{0}})
			})
			s.runFor(late)
			s.locked(func() {
				resumed := recovery.admit("c", &roomwire.Request{Number: 3, Epoch: 1})
				if kept := len(recovery.kept.entries); resumed != wantResumed || resumed && kept != 1 {
					t.Errorf("after %v: resumed: %v, with %d batches kept", late, resumed, kept)
				}
			})
		})
	}
}

func TestAQuietMemberIsProbedSoonOnlyForAReason(t *testing.T) {
	report := func(s *Service, _ *member) { _, _ = s.serve("a", &roomwire.Request{Do: roomwire.Sync, ID: "b"}) }
	for name, c := range map[string]struct {
		prepare func(*Service, *member)
		after   time.Duration
	}{
		"idle":        {func(*Service, *member) {}, quietProbeAfter},
		"reconnected": {func(_ *Service, b *member) { b.reconnected() }, probeAfter},
		"reported":    {report, probeAfter},
	} {
		s, _, b, _ := newWatchedPair()
		c.prepare(s, b)
		b.probeIfSilent(b.heard.Add(c.after))
		early := nextPacket(b) != nil
		b.probeIfSilent(b.heard.Add(c.after + time.Second))
		late := nextPacket(b) != nil
		if early || !late {
			t.Errorf("%s: probed before %v: %v; after: %v", name, c.after, early, late)
		}
	}
}
