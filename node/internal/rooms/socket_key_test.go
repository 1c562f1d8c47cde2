package rooms_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// startPairForHours returns two members on a node in virtual time, whose calls have no deadline.
func startPairForHours(t *testing.T) (a, b *member) {
	s := startBubbleSite(t, "")
	s.ctx = t.Context()
	a = s.join("a", 0, host.Options{})
	b = s.join("b", 0, host.Options{})
	a.expect("join b")
	return a, b
}

// feedNumber returns the number of b's feed on the socket, which changes with its key.
func feedNumber(a, b *member) uint64 {
	header, _, err := feedwire.ReadHeader([]byte(awaitSocketFeed(a, b, "hello")))
	check(a.t, err)
	return header.Feed
}

func TestAFeedGetsANewKeyEachHourWithoutAnEvent(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		a, b := startPairForHours(t)
		number := feedNumber(a, b)
		for hour := range time.Duration(3) {
			time.Sleep(time.Until(start.Add(hour*time.Hour + time.Hour - 2*time.Second)))
			if feedNumber(a, b) != number {
				t.Fatalf("the key changed during hour %d", hour)
			}
			underTraffic([]*member{a, b}, func() { time.Sleep(8 * time.Second) })
			previous := number
			number = feedNumber(a, b)
			if number == previous {
				t.Fatalf("the key did not change after hour %d", hour)
			}
		}
	})
}

// The member's clock steps forward, so it deletes the key long before the node sends the next.
func TestAMemberWithAnOldKeyUsesTheSessionUntilTheNextKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		s.ctx = t.Context()
		var ahead atomic.Int64
		clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		a := s.join("a", 0, host.Options{})
		b := s.join("b", 0, host.Options{Clock: clock})
		number := feedNumber(a, b)

		ahead.Store(int64(2 * time.Hour))
		time.Sleep(5 * time.Second)
		start := time.Now()
		wire := overhear(a, b, "hello")
		if !hasSessionFrames(wire) || time.Since(start) > time.Second {
			t.Fatalf("after %v, the member has read %q", time.Since(start), wire)
		}
		time.Sleep(time.Hour)
		if feedNumber(a, b) == number {
			t.Error("the feed has returned to the socket with its old key")
		}
	})
}
