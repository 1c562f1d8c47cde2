package feed

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	modelSeeds = 30
	modelSteps = 300
)

// A model has the feeds of two services to one client, on a link that the seed chooses.
type model struct {
	*rand.Rand
	client  *client
	sources []*source // those that the steps choose from
	all     []*source
	seen    map[string]int // how often each kind of event has occurred
}

func pick[T any](m *model, values ...T) T { return values[m.IntN(len(values))] }

func (m *model) milliseconds(values ...time.Duration) time.Duration {
	return pick(m, values...) * time.Millisecond
}

// playSeeds plays each seed, and checks that the named events have occurred in some.
func playSeeds(t *testing.T, play func(m *model), events ...string) {
	seen := map[string]int{}
	for seed := range tier.EachSeed(modelSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withClient(t, func(_ *testing.T, c *client) {
				m := &model{Rand: rand.New(rand.NewPCG(seed, 0)), client: c, seen: seen}
				for _, l := range c.lines() {
					l.delay = m.milliseconds(1, 7, 40, 150)
				}
				for _, s := range []*service{c.startService(), c.startService()} {
					m.sources = append(m.sources, m.open(s), m.open(s))
				}
				play(m)
			})
		})
	}
	for _, event := range events {
		if seen[event] == 0 && !tier.Narrowed(modelSeeds) {
			t.Errorf("no seed had a %s, only %v", event, slices.Sorted(maps.Keys(seen)))
		}
	}
}

func (m *model) open(s *service) *source {
	src := s.open(pick(m, feedwire.Encrypted, feedwire.Encrypted, feedwire.Plain, ""))
	src.do(func() { src.window = pick(m, 8<<10, 256<<10, 4<<20) })
	m.all = append(m.all, src)
	return src
}

// publish adds an item. Its numbers mostly continue those of the previous one, so that the feed can leave them out.
func (m *model) publish(s *source) {
	var last item
	if len(s.published) > 0 {
		last = s.published[len(s.published)-1]
	}
	next := item{number: last.number + 1, position: feedwire.NextPosition(last.position), head: last.head}
	next.size = pick(m, 0, 10, 10, 10, 300, 300, 2000, 2000, 7000, 20_000)
	switch m.IntN(30) {
	case 0:
		next.number += 5
	case 1:
		next.follows = last.number
	case 2, 3:
		next.position = pick(m, 0, last.position+9)
	case 4, 5:
		next.head = pick(m, "", "a", "b", strings.Repeat("c", maxKeptHead+1))
	case 6:
		next.size = 80_000
	}
	s.add(next)
}

// step does what may happen on a link that loses nothing.
func (m *model) step() {
	s := pick(m, m.sources...)
	switch n := m.IntN(100); {
	case n < 30:
		s.do(func() { m.publish(s) })
	case n < 45:
		s.service.Serve(func() { m.publish(s) })
	case n < 48:
		s.do(func() {
			for range 12 {
				m.publish(s)
			}
		})
	case n < 53:
		s.do(func() { s.lazy = !s.lazy })
	case n < 56:
		s.do(s.feed.Hurry)
	case n < 58:
		s.do(func() {
			if s.mode != "" {
				s.feed.ReplaceKey()
			}
		})
	case n < 60:
		s.do(func() {
			var applied uint64
			m.client.do(func() { applied = s.next })
			s.feed.Reach(applied)
		})
	default:
		pass(m.milliseconds(1, 1, 5, 20, 100, 700))
	}
}

func (m *model) fault() {
	c, i := m.client, m.IntN(len(m.sources))
	s := m.sources[i]
	switch m.IntN(20) {
	case 0:
		c.do(func() { c.socket.full = true })
	case 1:
		c.do(func() { c.socket.dead = true })
	case 2:
		c.reconnect() // of which the services do not hear
	case 3, 4, 5, 6:
		c.reconnect()
		for _, s := range m.sources {
			s.do(func() {
				s.feed.Resume()
				s.feed.Follow(s.mode)
				s.feed.CatchUp()
			})
		}
	case 7:
		s.do(func() { s.feed.Follow("") })
	case 8:
		s.do(s.feed.Pause)
	case 9:
		s.do(s.feed.Probe)
	case 10:
		s.do(func() { s.service.noMemory = true })
	case 11:
		pick(m, c.lines()...).stall(true)
	case 12, 13, 14:
		m.relieve()
	case 15:
		c.measure(m.milliseconds(1, 300), 4<<10<<m.IntN(9))
	case 16:
		pass(7 * time.Second)
	case 17:
		m.relieve() // or the hour would be spent on retries
		for _, s := range m.sources {
			s.do(s.feed.Resume)
		}
		pass(KeyLifetime - time.Second)
	case 18:
		s.do(s.feed.Resume)
		c.do(func() { s.cutOff = true })
		m.sources[i] = m.open(s.service)
	case 19:
		s.do(func() {
			s.feed.Resume()
			s.end()
		})
		m.seen["last record"]++
		m.sources[i] = m.open(s.service)
	}
}

// relieve ends stalls and the lack of memory.
func (m *model) relieve() {
	for _, l := range m.client.lines() {
		l.stall(false)
	}
	for _, s := range m.sources {
		s.do(func() { s.service.noMemory = false })
	}
}

func (m *model) countTrips(s *source) (trips []trip) {
	trips = s.takeTrips()
	for _, trip := range trips {
		m.seen[pathNames[trip.path]+" packet"]++
		if trip.lazy {
			m.seen["lazy packet"]++
		}
	}
	m.seen["repeat"] += repeated(trips)
	m.seen["new key"] += max(len(s.receivedKeys())-1, 0)
	return trips
}

func TestEachItemArrivesOnceAndInOrderOrTheSourceHearsOfALoss(t *testing.T) {
	play := func(m *model) {
		c := m.client
		for range modelSteps {
			if m.IntN(6) == 0 {
				m.fault()
			}
			m.step()
		}
		// The socket stays as it is, so the feeds must find out for themselves if it is dead.
		m.relieve()
		for _, s := range m.sources {
			s.do(s.feed.Resume)
		}
		pass(10 * time.Minute)
		for _, s := range m.all {
			m.countTrips(s)
			got := s.received()
			switch {
			case !slices.Equal(got, s.published[:min(len(got), len(s.published))]):
				c.t.Error("the client has other items than were published")
			case s.lost:
				m.seen["reported loss"]++
			case !s.feed.closed:
				s.expectComplete()
			case len(got) != len(s.published):
				c.t.Errorf("the client has %d of the %d items of a feed that has ended", len(got), len(s.published))
			}
			m.seen["lack of memory"] += s.service.refusals
		}
		if left := m.sources[0].feed.Connection().BytesInFlight(); left != 0 {
			c.t.Errorf("the shared window of idle feeds has %d bytes", left)
		}
		m.seen["refused packet"] += c.refusals
		m.seen["lost packet"] += c.lostPackets
	}
	playSeeds(t, play, "socket packet", "session packet", "bulk packet", "lazy packet", "repeat", "new key",
		"refused packet", "lost packet", "reported loss", "last record", "lack of memory")
}

// Repeats would hide a change of path that comes too early, at the cost of a pause of 5 s.
func TestOnASoundLinkNoPacketIsDroppedOrRepeated(t *testing.T) {
	play := func(m *model) {
		m.client.measure(time.Millisecond, 4<<10<<m.IntN(9)) // no detours, which repeat
		for range modelSteps {
			m.step()
		}
		pass(10 * time.Minute)
		for _, s := range m.all {
			s.expectComplete()
			if repeats := repeated(m.countTrips(s)); repeats+s.dropped > 0 {
				m.client.t.Errorf("%d packets were repeated, and %d dropped", repeats, s.dropped)
			}
		}
	}
	playSeeds(t, play, "socket packet", "session packet", "bulk packet", "lazy packet", "new key")
}
