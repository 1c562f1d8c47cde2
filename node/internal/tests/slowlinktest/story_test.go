package slowlinktest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

const (
	slowestRate   = 8000 // bytes per second: 64 kbit/s
	maxRoundTrip  = 1500 * time.Millisecond
	maxRooms      = 30
	maxMessage    = 1_000_000
	maxStoryBytes = 2_500_000   // below every documented limit on a backlog
	maxStall      = time.Second // a real stall also stops the watchdog, which would replace the socket after a longer one
	probeRounds   = 8
)

// A story is all that a seed draws: the clients with their links, and what they do.
type story struct {
	clients   []profile
	warmUp    time.Duration // the links are unlimited until the clients have been quiet for this long; 0: never
	rooms     int           // every client is in each
	secret    bool          // the rooms have a secret
	flows     []flow
	probes    []time.Duration // when the clients send small messages
	reconnect *reconnect
	drop      drop
	stalled   map[int]time.Duration // the first client stalls so long when the first flow sends these messages
	fast      bool                  // no message may wait for its link's measurement
}

// A profile describes a client.
type profile struct {
	up, down testbed.Shape
	policy   bool // it has a policy, so it takes feeds only in the session
	copies   bool // it sends a copy to each member itself, on the relay, as a page without direct connections does
}

func (p profile) roundTrip() time.Duration { return p.up.Delay + p.down.Delay }

type flowKind string

const (
	broadcasts flowKind = "broadcasts"
	logEntries flowKind = "log entries"
	queueJobs  flowKind = "queue jobs"
	laneSends  flowKind = "sends on a lane"
	streamed   flowKind = "stream"
)

// A flow is a sequence of messages that must arrive once and in order.
type flow struct {
	kind     flowKind
	at       time.Duration
	from, to int // to is unused in a room, where all others receive
	room     int
	sizes    []int
	pause    time.Duration // between messages
	noLive   bool          // a log's entries go only through the node's store
}

func (f flow) inRoom() bool { return f.kind == broadcasts || f.kind == logEntries }

func (f flow) reaches(client int) bool {
	if f.inRoom() {
		return client != f.from
	}
	return client == f.to
}

func (f flow) bytes() (sum int) {
	for _, size := range f.sizes {
		sum += size
	}
	return sum
}

// A reconnect breaks a client's socket. The client can connect again at once.
type reconnect struct {
	client int
	at     time.Duration
}

// A drop makes the links faster by a factor, until a time.
type drop struct {
	factor int // 0: none
	at     time.Duration
}

// A generator draws one story.
type generator struct {
	*rand.Rand
	story
}

func drawStory(seed uint64) story {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.clients = append(g.clients, g.client(true))
	for range 1 + g.IntN(4)/3 {
		g.clients = append(g.clients, g.client(g.oneIn(3)))
	}
	if g.oneIn(2) {
		g.warmUp = g.duration(time.Second, 12*time.Second)
	}
	g.rooms = g.skewed(1, maxRooms)
	g.secret = g.oneIn(8)
	g.drawFlows()
	busy := g.transferTime() + 2*time.Second
	for range probeRounds {
		g.probes = append(g.probes, g.duration(0, busy))
	}
	if g.oneIn(3) {
		g.reconnect = &reconnect{client: g.IntN(len(g.clients)), at: g.duration(0, busy)}
	}
	if g.oneIn(4) {
		g.drop.factor = g.spread(2, 200)
		g.drop.at = g.duration(0, 3*time.Second+busy/time.Duration(2*g.drop.factor))
	}
	if g.oneIn(4) {
		g.stalled = map[int]time.Duration{g.IntN(len(g.flows[0].sizes)): g.duration(0, maxStall)}
	}
	return g.story
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// spread returns a number from low to high. Each order of magnitude is equally likely.
func (g *generator) spread(low, high int) int { return scale(low, high, g.Float64()) }

// skewed is like spread, but prefers low numbers. It also often returns the limits themselves.
func (g *generator) skewed(low, high int) int {
	switch g.IntN(16) {
	case 0, 1:
		return low
	case 2:
		return high
	}
	return scale(low, high, math.Pow(g.Float64(), 2))
}

func scale(low, high int, fraction float64) int {
	return int(float64(low) * math.Pow(float64(high)/float64(low), fraction))
}

func (g *generator) duration(low, high time.Duration) time.Duration {
	return (low + time.Duration(g.Int64N(int64(high-low)))).Round(time.Millisecond)
}

func (g *generator) client(slow bool) profile {
	p := profile{policy: g.oneIn(5), copies: g.oneIn(6)}
	if !slow {
		return p
	}
	roundTrip := min(max(g.duration(-maxRoundTrip/5, maxRoundTrip*6/5), 0), maxRoundTrip)
	p.up = g.shape(roundTrip / 2)
	p.down = g.shape(roundTrip / 2)
	return p
}

func (g *generator) shape(delay time.Duration) testbed.Shape {
	return testbed.Shape{Rate: g.skewed(slowestRate, 12_500_000), Delay: delay, Buffer: g.spread(4000, 4_000_000)}
}

// drawFlows shares a number of bytes among a few activities.
func (g *generator) drawFlows() {
	activities := 1 + g.IntN(4)
	bytes := g.spread(100_000, maxStoryBytes) / activities
	for i := range activities {
		f := flow{at: g.duration(0, 3*time.Second), room: g.IntN(g.rooms)}
		// The first client always has a shaped link. Most traffic is for it.
		f.from = 1 + g.IntN(len(g.clients)-1)
		if g.oneIn(3) {
			f.from, f.to = f.to, f.from
		}
		switch g.IntN(8) {
		case 0, 1:
			f.kind = broadcasts
			for f.room = range g.rooms {
				g.add(f, bytes/g.rooms, 400/g.rooms)
			}
		case 2, 3:
			f.kind = broadcasts
			g.add(f, bytes, 400)
		case 4:
			f.kind = logEntries
			f.noLive = g.oneIn(2)
			f.room = i // a room has one log
			g.rooms = max(g.rooms, i+1)
			g.add(f, bytes, 100)
		case 5:
			f.kind = queueJobs
			g.add(f, bytes, 40)
		case 6:
			f.kind = laneSends
			g.add(f, bytes, 200)
		case 7:
			f.kind = streamed
			f.sizes = []int{bytes}
			g.flows = append(g.flows, f)
		}
	}
}

// add gives a flow small messages, large ones or both, up to these bytes and this count.
func (g *generator) add(f flow, bytes, count int) {
	largeInTen := []int{0, 1, 10}[g.IntN(3)]
	for bytes >= headerSize && len(f.sizes) < count {
		size := g.spread(100, 3000)
		if g.IntN(10) < largeInTen {
			size = min(g.spread(10_000, 2*maxMessage), maxMessage)
		}
		size = min(size, bytes)
		f.sizes = append(f.sizes, size)
		bytes -= size
	}
	if g.oneIn(4) {
		f.pause = g.duration(0, 50*time.Millisecond)
	}
	g.flows = append(g.flows, f)
}

// transferTime returns how long the busiest link needs for one copy of each of its messages.
func (s story) transferTime() (longest time.Duration) {
	for i, p := range s.clients {
		var up, down int
		for _, f := range s.flows {
			if f.from == i {
				up += f.bytes()
			}
			if f.reaches(i) {
				down += f.bytes()
			}
		}
		longest = max(longest, p.up.Duration(up), p.down.Duration(down))
	}
	return longest
}

// lastStart returns when the last probe or the reconnect is due. These times suit the slow links, also on fast ones.
func (s story) lastStart() (last time.Duration) {
	for _, at := range s.probes {
		last = max(last, at)
	}
	if s.reconnect != nil {
		last = max(last, s.reconnect.at)
	}
	return last
}

// onFastLinks returns the same story with fast links. They have a rate, because only an unlimited link lets the timers
// of all rooms fire in one instant, and their messages share one frame.
func (s story) onFastLinks() story {
	clients := s.clients
	s.clients = nil
	s.drop = drop{}
	for _, p := range clients {
		if p.up.Rate > 0 {
			p.up = testbed.Shape{Rate: fastLink.Rate, Buffer: fastLink.Buffer}
			p.down = p.up
		}
		s.clients = append(s.clients, p)
	}
	return s
}

func (s story) String() string {
	var b strings.Builder
	for i, p := range s.clients {
		fmt.Fprintf(&b, "client %d: up %v; down %v; policy %t, copies %t\n", i, p.up, p.down, p.policy, p.copies)
	}
	fmt.Fprintf(&b, "%d rooms, secret %t, warm-up on fast links %v\n", s.rooms, s.secret, s.warmUp)
	fmt.Fprintf(&b, "%d times as fast until %v, stalls %v\n", s.drop.factor, s.drop.at, s.stalled)
	for i, f := range s.flows {
		if i > 0 && f.at == s.flows[i-1].at && f.room > 2 && f.room < s.rooms-1 {
			continue // the rooms between are alike
		}
		fmt.Fprintf(&b, "flow %d at %v: %v\n", i, f.at, f)
	}
	if s.reconnect != nil {
		fmt.Fprintf(&b, "client %d reconnects at %v\n", s.reconnect.client, s.reconnect.at)
	}
	return b.String()
}

func (f flow) String() string {
	target := fmt.Sprint("to client ", f.to)
	if f.inRoom() {
		target = fmt.Sprint("in room ", f.room)
	}
	if f.noLive {
		target += " (not live)"
	}
	return fmt.Sprintf("%s from client %d %s: %d messages, %v apart, %d bytes, first %v",
		f.kind, f.from, target, len(f.sizes), f.pause, f.bytes(), f.sizes[:min(len(f.sizes), 4)])
}
