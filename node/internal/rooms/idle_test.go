package rooms_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// connectOver connects a client through a router of its own, with this delay in each direction.
func (s *site) connectOver(delay time.Duration) (*client, *testbed.Router) {
	router := testbed.StartRouterOn(s.t, s.network, s.url())
	router.Up.SetShape(testbed.Shape{Delay: delay})
	router.Down.SetShape(testbed.Shape{Delay: delay})
	c := &client{Runtime: must(host.Connect(s.ctx, router.URL, host.Options{NoDirect: true, Dial: s.network.Dial}))}
	c.site.Store(s)
	s.t.Cleanup(func() { c.Close() })
	return c, router
}

func TestIdleMembersCauseNoFrames(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, "")
		_, bare := s.connectOver(0)
		ann, busy := s.connectOver(0)
		bob := s.connect(host.Options{})
		for i := range 8 {
			a := ann.enter(t, fmt.Sprint("team.", i), "a", host.JoinOptions{DirectLimit: &directLimit})
			b := bob.enter(t, a.Name(), "b", host.JoinOptions{DirectLimit: &directLimit})
			a.say("hello")
			b.expect("a: hello")
		}
		time.Sleep(30 * time.Second)
		before := s.gauge("relay_frames_total")
		time.Sleep(time.Minute) // a client probes five or six times before the node's pings keep ahead of it
		bare.Passed.Store(0)
		busy.Passed.Store(0)
		time.Sleep(5 * time.Minute)
		if frames := s.gauge("relay_frames_total") - before; frames != 0 || before == 0 {
			t.Errorf("the node relayed %d frames for idle members, and %d before", frames, before)
		}
		if got, heartbeats := busy.Passed.Load(), bare.Passed.Load(); got > heartbeats*11/10 {
			t.Errorf("a client in eight rooms caused %d bytes, and one in none %d", got, heartbeats)
		}
	}))
}

func TestLeaveWithAnEndedContextReachesTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := startBubbleSite(t, "").trio(0)
		ended, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		time.Sleep(time.Minute)
		check(t, b.Leave(ended))
		a.expect("left b")
	})
}

func TestIdleMembersFollowTheirRoomFromAFailedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 2)
		a, b := c.pairAwayFromTheOwner()
		time.Sleep(time.Minute)
		start := time.Now()
		c.removeNode(c.nodes[1])
		eventually(t, "both are back", func() bool { return c.nodes[0].stats().Members == 2 })
		wantElapsed(t, "both were back", start, 0, 3*time.Second)
		a.say("hello")
		b.expect("a: hello")
	})
}

func TestEveryMemberOfACrowdThatDisconnectsIsRemoved(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		crowd := make([]*client, 300) // more than Runtime.Events would hold
		for i := range crowd {
			crowd[i] = s.connect(host.Options{})
			crowd[i].enter(t, fmt.Sprint("team.", i), "a", host.JoinOptions{})
		}
		for _, c := range crowd {
			c.moveTo(nil)
		}
		time.Sleep(defaultGrace + time.Millisecond)
		if left := s.gauge("room_members"); left != 0 {
			t.Errorf("%d members remain", left)
		}
	})
}
