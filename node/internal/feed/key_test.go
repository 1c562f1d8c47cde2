package feed

import (
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

func (s *source) expectKeys(count int) {
	s.client.t.Helper()
	keys := s.receivedKeys()
	if different := len(slices.Compact(slices.Sorted(slices.Values(keys)))); len(keys) != count || different != count {
		s.client.t.Fatalf("the client has had %d keys, %d of them different, want %d", len(keys), different, count)
	}
}

func (s *source) expectInHub(key int, want bool) {
	s.client.t.Helper()
	var got bool
	s.do(func() { got = s.hubKnows(s.numbers[key]) })
	if got != want {
		s.client.t.Errorf("the hub has the key %d: %v", key, got)
	}
}

func TestABusyFeedGetsANewKeyEachHourAndRepeatsNothing(t *testing.T) {
	withClient(t, func(t *testing.T, c *client) {
		created := time.Now()
		s := c.startService().welcomed(feedwire.Encrypted)
		s.do(func() { s.lazy = true })
		for hour := range 3 {
			pass(time.Until(created.Add(time.Hour - time.Millisecond)))
			s.publish(10)
			s.expectPaths("socket")
			pass(time.Millisecond)
			s.expectKeys(hour + 1)
			s.publish(10)
			pass(2 * roundTrip)
			s.publish(10)
			trips := s.expectPaths("socket session socket") // the first asks for the report
			if repeated(trips) > 0 {
				t.Errorf("packets are repeated: %v", trips)
			}
			created = trips[1].at
			s.expectKeys(hour + 2)
			s.expectInHub(hour, false)
			s.expectInHub(hour+1, true)
			pass(2 * reportDelay)
			s.expectComplete()
		}
	})
}

func TestAnIdleFeedDeletesItsKeyAndGetsTheNextWithAnItem(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Encrypted)
		pass(time.Hour)
		s.expectInHub(0, false)
		pass(2 * time.Hour)
		s.expectPaths("")
		s.publish(10, 10)
		pass(2 * roundTrip)
		s.expectPaths("session socket")
		s.expectKeys(2)
		s.expectComplete()
	})
}

func TestOnlyTheServiceReplacesAManualKey(t *testing.T) {
	withClient(t, func(t *testing.T, c *client) {
		start := time.Now()
		s := c.startService(func(o *Options) { o.ManualKeys = true }).welcomed(feedwire.Encrypted)
		pass(2 * time.Hour)
		s.publish(10)
		pass(roundTrip)
		s.expectPaths("socket")
		s.do(func() {
			if s.feed.KeyExpires(start.Add(time.Hour-1)) || !s.feed.KeyExpires(start.Add(time.Hour)) {
				t.Error("the key does not expire after an hour")
			}
			s.feed.ReplaceKey()
		})
		pass(roundTrip)
		s.expectPaths("session")
		s.expectKeys(2)
		s.do(func() {
			if s.feed.KeyExpires(time.Now()) {
				t.Error("the new key has expired")
			}
		})
	})
}

func TestAPlainFeedHasNoKeyToReplace(t *testing.T) {
	withClient(t, func(t *testing.T, c *client) {
		s := c.startService().welcomed(feedwire.Plain)
		pass(2 * time.Hour)
		s.publish(10)
		s.expectPaths("socket")
		s.do(func() {
			if s.feed.KeyExpires(time.Now()) {
				t.Error("a key expires")
			}
		})
	})
}
