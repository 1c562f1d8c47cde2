package rooms_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

func TestTheSuccessorOfARemovedHostWaitsForItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		o := host.JoinOptions{Timeout: 3 * time.Second}
		a := s.connect(host.Options{}).enter(t, roomName, "a", o)
		b := s.connect(host.Options{}).enter(t, roomName, "b", o)
		if a.Complete() || a.Host().ID != "" {
			t.Error("a new node does not wait for former members")
		}
		check(t, a.WaitComplete(s.ctx))
		defer a.client.freeze()()
		check(t, b.Remove(s.ctx, a.Self().ID))
		eventually(t, "b is the host", func() bool { return nameOf(b.Host()) == "b" })
		if nameOf(a.Host()) == "a" {
			t.Error("a is the host too")
		}
	})
}

func TestAMemberThatIsLateForARestartGetsABroadcastOrAGap(t *testing.T) {
	for late, want := range map[time.Duration]string{6 * time.Second: ": news", 15 * time.Second: "gap"} {
		synctest.Test(t, func(t *testing.T) {
			s := startBubbleSite(t, "api: true")
			a := s.join("a", 0, host.Options{})
			a.client.moveTo(nil)
			s.crash()
			s.config.RoomGrace = 10 * time.Second
			s.start()
			time.Sleep(late)
			s.postBroadcast("news")
			a.client.moveTo(s)
			a.expect(want)
		})
	}
}
