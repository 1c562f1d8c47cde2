package feed

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
)

func TestTheSocketIsUsedOnlyIfTheClientAsksAndTheNodeCan(t *testing.T) {
	for name, x := range map[string]struct {
		mode    string
		noHub   bool
		path    string
		keySize int
	}{
		"encrypted":    {feedwire.Encrypted, false, "socket", feedwire.KeySize},
		"plain":        {feedwire.Plain, false, "socket", 0},
		"no mode":      {"", false, "session", 0},
		"unknown mode": {"other", false, "session", 0},
		"no hub":       {feedwire.Encrypted, true, "session", 0},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, c *client) {
				if x.noHub {
					c.hub = nil
				}
				s := c.startService().welcomed(x.mode)
				s.do(func() { s.feed.Follow(x.mode) })
				s.publish(10)
				pass(roundTrip)
				s.expectPaths(x.path)
				s.expectComplete()
				if keys := s.receivedKeys(); len(keys) != 1 || len(keys[0]) != x.keySize {
					t.Errorf("the client has the keys %q", keys)
				}
			})
		})
	}
}

func TestAfterADoubtTheSessionRepeatsAtOnceAndThenTheSocketReturns(t *testing.T) {
	for name, x := range map[string]struct {
		size  int
		doubt func(c *client, s *source)
		paths string
	}{
		"refusal": {10, func(c *client, s *source) {
			c.do(func() { c.socket.full = true })
			s.publish(10)
		}, "socket session session session"},
		"new connection": {10, func(c *client, s *source) {
			c.reconnect()
			s.do(func() { s.feed.Follow(s.mode) })
		}, "session session"},
		"probe":      {10, func(_ *client, s *source) { s.do(s.feed.Probe) }, "session session session"},
		"no socket":  {10, func(_ *client, s *source) { s.do(func() { s.feed.Follow("") }) }, "session session"},
		"over 6 KiB": {4000, func(_ *client, s *source) { s.do(s.feed.FallBack) }, "bulk bulk"},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(_ *testing.T, c *client) {
				s := c.startService().welcomed(feedwire.Encrypted)
				c.do(func() { c.socket.dead = true })
				s.publish(x.size, x.size)
				s.do(func() { s.feed.Follow(s.mode) }) // a request on the same connection is no doubt
				s.expectPaths("socket socket")
				x.doubt(c, s)
				s.expectPaths(x.paths)
				pass(roundTrip)
				s.expectComplete()

				c.reconnect()
				s.do(func() { s.feed.Follow(s.mode) })
				s.publish(10)
				pass(roundTrip)
				s.expectPaths("socket")
				s.expectComplete()
			})
		})
	}
}

func TestTheSessionTakesOverWhenReportsStop(t *testing.T) {
	for name, x := range map[string]struct {
		eachSecond func(c *client, other *source)
		patience   time.Duration
	}{
		"nothing moves": {func(*client, *source) {}, 5 * time.Second},
		"the socket moves a backlog": {func(c *client, _ *source) {
			c.gauge.Store(pacing.Progress{MovedAt: time.Now(), Limit: socketLimit})
		}, 2 * time.Minute},
		"another feed is reported": {func(_ *client, other *source) { other.publish(10) }, 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(_ *testing.T, c *client) {
				s, other := c.startService().welcomed(feedwire.Encrypted), c.startService().welcomed(feedwire.Plain)
				for range 2 { // each silence counts by itself
					c.do(func() { c.socket.dead = true })
					s.publish(10)
					pass(delay)
					c.do(func() { c.socket.dead = false })
					for range x.patience / time.Second {
						x.eachSecond(c, other)
						pass(time.Second)
					}
					s.expectPaths("socket")
					pass(time.Second + roundTrip)
					s.expectPaths("session")
					s.expectComplete()
					pass(time.Minute)
				}
			})
		})
	}
}

func TestReportsThatAreAlwaysBehindKeepAFeedOnTheSocket(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Encrypted)
		c.do(func() { c.up.delay = 3 * time.Second })
		for range 150 { // longer than any silence may last
			s.publish(10)
			pass(time.Second)
		}
		s.expectPaths(strings.Repeat("socket ", 150))
	})
}

func TestALargeRecordTakesTheBulkLane(t *testing.T) {
	for limit, largest := range map[int]int{4 << 10: 6 << 10, 64 << 10: 16 << 10, 1 << 20: 72 << 10} {
		withClient(t, func(_ *testing.T, c *client) {
			c.measure(roundTrip, limit)
			s := c.startService().welcomed(feedwire.Encrypted)
			for _, size := range []int{largest - 10, largest, 10} { // without the item's tags
				s.publish(size)
				pass(roundTrip)
			}
			s.expectPaths("socket bulk socket")
			s.expectComplete()
		})
	}
}

func TestAChangeOfPathAsksForTheReportOfLazyPackets(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Encrypted)
		s.do(func() { s.lazy = true })
		s.publish(10, 100_000)
		s.expectPaths("socket socket")
		pass(roundTrip)
		s.expectPaths("bulk")
	})
}

func TestOnALongLinkALargeRecordTakesItsNeighboursAlong(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		c.measure(20*time.Millisecond, socketLimit)
		s := c.startService().welcomed(feedwire.Encrypted)
		s.publish(10, 100_000)
		s.publish(slices.Repeat([]int{10}, 2*MaxInFlight)...)
		s.expectPaths("socket bulk bulk " + strings.Repeat("bulk ", 2*MaxInFlight))
		pass(roundTrip)
		s.expectComplete()
		s.publish(10)
		s.expectPaths("socket")
	})
}

func TestADetourWithoutAPauseEndsAfterAMinute(t *testing.T) {
	withClient(t, func(t *testing.T, c *client) {
		c.measure(time.Second, socketLimit)
		s := c.startService().welcomed(feedwire.Encrypted)
		c.do(func() { c.up.delay = 1500 * time.Millisecond })
		start := time.Now()
		s.publish(100_000)
		for range 70 {
			pass(time.Second)
			s.publish(10)
		}
		trips := s.takeTrips()
		back := slices.IndexFunc(trips, func(x trip) bool { return x.path == OverSocket })
		if back < 0 {
			t.Fatal("the feed stays on the bulk lane")
		}
		if took := trips[back].at.Sub(start); took < time.Minute || took > time.Minute+2*time.Second {
			t.Errorf("the detour took %v", took)
		}
	})
}

func TestAfterAReconnectOnePacketFollowsThoseInTheSession(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Encrypted)
		s.publish(10, 10, 10, 10)
		c.reconnect()
		s.do(func() { s.feed.Follow(s.mode) })
		s.takeTrips()
		s.publish(10, 10)
		s.expectPaths("")
		s.do(s.feed.CatchUp)
		s.publish(10)
		s.expectPaths("session")
		pass(delay)
		if got := len(s.received()); got != 6 {
			c.t.Errorf("the client has %d items before any acknowledgement, want 6", got)
		}
	})
}
