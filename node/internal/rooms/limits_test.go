package rooms_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	rate     = 50
	withRate = "limits: {perConnection: {messagesPerSecond: 50}}"
)

func TestBroadcastsKeepToTheRateLimitOnEveryRouteThroughTheNode(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, withRate)
		a, b, c := s.trio(directLimit)
		const count = 4 * rate
		start := time.Now()
		for n := range count {
			a.say(n)
		}
		for n := range count {
			b.expect(fmt.Sprint("a: ", n))
			c.expect(fmt.Sprint("a: ", n))
		}
		if took := time.Since(start); took < 2*time.Second || took > 5*time.Second {
			t.Errorf("%d broadcasts took %v under a limit of %d a second", count, took, rate)
		}

		for n := range rate {
			a.say(n)
		}
		check(t, a.Leave(s.ctx))
		if got := b.until("left a"); len(got) != rate {
			t.Errorf("got %d of the last %d broadcasts", len(got), rate)
		}
	}))
}

func TestDirectPathsAreNotRateLimited(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, withRate)
	a, b := s.join("a", 16, host.Options{Loopback: true}), s.join("b", 16, host.Options{Loopback: true})
	sendUntil := func(want host.Path) {
		for path := host.Path(""); path != want; {
			a.say("probe")
			path = b.event().(*host.RoomMessage).Path
		}
	}
	sendUntil(host.Direct)
	s.join("guest", 16, host.Options{}) // has no direct paths
	b.expect("join guest")
	eventually(t, "the node fans out", func() bool { return !a.Direct() })
	check(t, a.Remove(s.ctx, a.Others()[1].ID))
	b.expect("removed guest")
	sendUntil(host.Direct)

	count := rate * int(timeouts.Long/time.Second+20) // at that rate, they would take longer than the test may
	for n := range count {
		a.say(n)
	}
	for n := range count {
		b.expect(fmt.Sprint("a: ", n))
	}
}

func TestMembersThatMayNotMessageEachOtherUseTheNode(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "auth: {jwt: {secret: "+secret+"}, messaging: [{from: {user: teacher}}]}")
	a, b := s.join("a", 16, as("teacher", writer)), s.join("b", 16, as("bob", writer))
	c := s.join("c", 16, as("carol", writer))
	b.expect("join c")
	b.say("hello")
	c.expect("b: hello")
	c.say("hello")
	b.expect("c: hello")
	if !a.Direct() || b.Direct() || c.Direct() {
		t.Errorf("sends itself: a %v, b %v, c %v", a.Direct(), b.Direct(), c.Direct())
	}
}
