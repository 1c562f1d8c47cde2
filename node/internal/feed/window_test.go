package feed

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

const (
	sharedWindow = 32<<10 + socketLimit*3/2
	fullPacket   = socketLimit / 4
	itemSize     = 1000
)

func TestItemsThatFindTheWindowFullShareAPacket(t *testing.T) {
	for mode, path := range map[string]string{feedwire.Encrypted: "socket ", "": "session "} {
		withClient(t, func(_ *testing.T, c *client) {
			s := c.startService().welcomed(mode)
			s.publish(slices.Repeat([]int{10}, 20)...)
			s.expectPaths(strings.Repeat(path, MaxInFlight))
			pass(2 * roundTrip)
			s.expectPaths(path)
			s.expectComplete()
		})
	}
}

func TestABacklogFillsTheWindowAndNoMore(t *testing.T) {
	for name, x := range map[string]struct{ limit, ownWindow, window, packet int }{
		"slow link":       {4 << 10, 1 << 20, 38 << 10, 2 << 10},
		"usual link":      {socketLimit, 1 << 20, sharedWindow, fullPacket},
		"fast link":       {8 << 20, 4 << 20, 768 << 10, 48 << 10},
		"source's window": {socketLimit, 40 << 10, 40 << 10, fullPacket},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, c *client) {
				c.measure(roundTrip, x.limit)
				s := c.startService().welcomed(feedwire.Plain)
				s.do(func() { s.window = x.ownWindow })
				s.flood(2*x.window/itemSize, itemSize)
				sent := 0
				for _, trip := range s.takeTrips() {
					if sent >= x.window || trip.size < x.packet-itemSize || trip.size > x.packet+itemSize {
						t.Fatalf("a packet of %d bytes follows %d bytes", trip.size, sent)
					}
					sent += trip.size
				}
				if sent < x.window*99/100 { // the window also counts heads that are left out
					t.Errorf("only %d bytes are in flight", sent)
				}
				pass(3 * roundTrip)
				s.expectComplete()
			})
		})
	}
}

func TestInTheSessionFeedsShareHalfTheLimit(t *testing.T) {
	withClient(t, func(t *testing.T, c *client) {
		service := c.startService()
		var sources []*source
		for range 12 {
			sources = append(sources, service.welcomed(""))
		}
		sent := 0
		for _, s := range sources {
			s.publish(4 << 10)
			sent += len(s.takeTrips())
		}
		if sent != socketLimit/2/(4<<10) {
			t.Errorf("%d packets of 4 KiB are in flight", sent)
		}
		pass(2 * roundTrip)
		for _, s := range sources {
			s.expectComplete()
		}
	})
}

func TestBusyFeedsTakeTurns(t *testing.T) {
	for name, services := range map[string]int{"one service": 1, "three services": 3} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, c *client) {
				var service *service
				var sources []*source
				for i := range 3 {
					if i < services {
						service = c.startService()
					}
					sources = append(sources, service.welcomed(feedwire.Plain))
				}
				for _, s := range sources {
					s.flood(400, fullPacket/2)
				}
				pass(20 * roundTrip)
				var got []int
				for _, s := range sources {
					got = append(got, len(s.received()))
				}
				if slices.Min(got) < slices.Max(got)/8 || slices.Max(got) == 400 {
					t.Errorf("the feeds have delivered %v items", got)
				}
			})
		})
	}
}

func TestAQuietFeedWaitsForNoBusyOne(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		service := c.startService()
		busy, quiet := service.welcomed(feedwire.Plain), service.welcomed(feedwire.Plain)
		busy.flood(200, itemSize)
		quiet.publish(slices.Repeat([]int{100}, 3*MaxInFlight)...)
		quiet.expectPaths(strings.Repeat("socket ", 3*MaxInFlight))
		quiet.publish(2 << 10)
		quiet.expectPaths("")
	})
}

func TestAFeedThatStopsLeavesTheWindowToOthers(t *testing.T) {
	for name, stop := range map[string]func(*Feed){"pause": (*Feed).Pause, "close": (*Feed).Close} {
		for _, size := range []int{2 << 10, 2 * sharedWindow} { // a pause repeats these on either lane
			t.Run(name, func(t *testing.T) {
				withClient(t, func(t *testing.T, c *client) {
					s, other := c.startService().welcomed(feedwire.Plain), c.startService().welcomed(feedwire.Plain)
					s.flood(size/itemSize, itemSize)
					other.publish(2 << 10)
					if sent := len(other.takeTrips()) > 0; sent != (size < sharedWindow) {
						t.Fatalf("after %d bytes, the other feed has sent: %v", size, sent)
					}
					s.do(func() { stop(s.feed) })
					want := item{size: 2 << 10}.encode().Size()
					if got := other.feed.Connection().BytesInFlight(); got != want {
						t.Errorf("the window has %d bytes, want the other feed's %d", got, want)
					}
				})
			})
		}
	}
}

func TestAPausedFeedSendsNothingAndResumesInTheSession(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Encrypted)
		s.publish(10)
		c.reconnect()
		s.do(s.feed.Pause)
		s.publish(10)
		pass(time.Minute)
		s.expectPaths("socket")
		s.do(s.feed.Resume)
		s.expectPaths("session session")
		pass(roundTrip)
		s.expectComplete()
	})
}

func TestPacketsAreLazyUntilAWindowMayFill(t *testing.T) {
	for name, x := range map[string]struct {
		mode              string
		limit, size, lazy int
	}{
		"64 packets":             {feedwire.Plain, socketLimit, 10, 64},
		"32 KiB":                 {feedwire.Plain, socketLimit, 4000, 8},
		"half the shared window": {feedwire.Plain, 4 << 10, 1900, 10},
		"32 in the session":      {"", socketLimit, 10, 32},
		"8 KiB in the session":   {"", socketLimit, 2000, 4},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, c *client) {
				c.measure(roundTrip, x.limit)
				s := c.startService().welcomed(x.mode)
				s.do(func() { s.lazy = true })
				for range 2 { // the report of the prompt packet starts the count again
					s.publish(slices.Repeat([]int{x.size}, x.lazy+1)...)
					if got := slices.IndexFunc(s.takeTrips(), func(x trip) bool { return !x.lazy }); got != x.lazy {
						t.Errorf("%d packets are lazy, want %d", got, x.lazy)
					}
					pass(roundTrip)
					s.expectComplete()
				}
			})
		})
	}
}
