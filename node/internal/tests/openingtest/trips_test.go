package openingtest

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const roomSecret = "a secret of more than 16 bytes"

// A use is the first thing that a client does with a new connection.
type use struct {
	name  string
	trips float64 // with the WebSocket upgrade as the first
	run   func(s *site, far *host.Runtime)
}

var uses = []use{
	{"login", 2, func(s *site, far *host.Runtime) { testbed.Check(s.t, far.Ready(s.t.Context())) }},
	{"send to a queue", 2, func(s *site, far *host.Runtime) {
		testbed.Check(s.t, far.Queue("other").Send(s.t.Context(), 1))
	}},
	{"first message of a queue", 2, consumeOne},
	{"subscribe to a topic", 2, func(s *site, far *host.Runtime) {
		_, err := far.Topic("news").Subscribe(s.t.Context(), func(*host.Delivered) error { return nil })
		testbed.Check(s.t, err)
	}},
	{"join an empty room", 2, func(s *site, far *host.Runtime) { s.join(far, "empty", "") }},
	{"join a room with a member", 2, func(s *site, far *host.Runtime) {
		joinMember(s, far, "chat", "")
	}},
	{"join with a secret", 2, func(s *site, far *host.Runtime) {
		joinMember(s, far, "private", roomSecret)
	}},
	{"join and read the log", 3, func(s *site, far *host.Runtime) {
		read(s, far, "chat", "", "entry", "current")
	}},
	{"join and read a snapshot and an entry", 3, func(s *site, far *host.Runtime) {
		read(s, far, "private", roomSecret, "snapshot", "entry", "current")
	}},
}

func consumeOne(s *site, far *host.Runtime) {
	handled := make(chan struct{})
	signal := sync.OnceFunc(func() { close(handled) })
	_, err := far.Queue("jobs").Consume(s.t.Context(), func(*host.Delivered) error {
		signal()
		return nil
	})
	testbed.Check(s.t, err)
	<-handled
}

func joinMember(s *site, far *host.Runtime, name, secret string) {
	if others := s.join(far, name, secret).Others(); len(others) != 1 {
		s.t.Errorf("the room has %d other members, want 1", len(others))
	}
}

func read(s *site, far *host.Runtime, name, secret string, want ...string) {
	if got, _ := s.readLog(s.openLog(s.join(far, name, secret))); !slices.Equal(got, want) {
		s.t.Errorf("the log has %v, want %v", got, want)
	}
}

// furnish gives the uses their queue, their rooms and their logs.
func furnish(s *site) {
	ctx := s.t.Context()
	testbed.Check(s.t, s.near.Queue("jobs").Send(ctx, "job"))
	testbed.Check(s.t, s.openLog(s.join(s.near, "chat", "")).Append(ctx, "first"))
	log := s.openLog(s.join(s.near, "private", roomSecret))
	testbed.Check(s.t, log.Append(ctx, "first"))
	_, position := s.readLog(log)
	_, err := log.Snapshot(ctx, position, "summary")
	testbed.Check(s.t, err)
	testbed.Check(s.t, log.Append(ctx, "second"))
}

// countTrips returns how many round trips an action takes that opens one connection, without that of TCP itself.
func countTrips(action func()) float64 {
	start := time.Now()
	action()
	return float64(time.Since(start))/float64(roundTrip) - 1
}

func checkTrips(t *testing.T, got, want float64) {
	t.Helper()
	const tolerance = 0.2 // for the pauses of acknowledgements
	if math.Abs(got-want) > tolerance {
		t.Errorf("it took %.2f round trips, want %v", got, want)
	}
}

var logins = []struct {
	name    string
	options func(t *testing.T) host.Options
}{
	{"anonymous", func(*testing.T) host.Options { return host.Options{} }},
	{"token", func(t *testing.T) host.Options { return host.Options{Token: tokenOf(t, "far")} }},
	{"name", func(t *testing.T) host.Options { return host.Options{Token: tokenOf(t, "far"), Name: "far"} }},
	{"token function", func(t *testing.T) host.Options {
		token := func(context.Context) (string, error) { return tokenOf(t, "far"), nil }
		return host.Options{TokenFunc: token, Encryption: host.EncryptionRequire}
	}},
}

func TestRoundTripsUntilFirstUse(t *testing.T) {
	tier.Integration(t)
	for _, login := range logins {
		for _, u := range uses {
			t.Run(login.name+"/"+u.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t, login.name != "anonymous")
					furnish(s)
					trips := countTrips(func() { u.run(s, s.connectFar(login.options(t))) })
					checkTrips(t, trips, u.trips)
				})
			})
		}
	}
}

// The join waits for a distant member for at most 500 ms, in which the newcomer is told that it is ready.
func TestRoundTripsBesideADistantMember(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const long = 2 * roundTrip
		s := newSite(t, false)
		s.setRoundTrip(long)
		first := s.join(s.connectFar(host.Options{}), "chat", "")
		start := time.Now()
		joinMember(s, s.connectFar(host.Options{}), "chat", "")
		const want = 5*long/2 + 500*time.Millisecond // TCP, the upgrade, and the way of the join
		if took := time.Since(start); (took-want).Abs() > long/10 || len(first.Others()) != 1 {
			t.Errorf("the join took %v, want %v; the other member lists %v", took, want, first.Others())
		}
	})
}

// A resumption is a message that waits for a reconnect.
type resumption struct {
	name     string
	outbound bool // from the runtime that reconnects
	inFlight bool // sent before the cut
	trips    float64
}

var resumptions = []resumption{
	{"outbound, lost in the cut", true, true, 1.5},
	{"inbound, lost in the cut", false, true, 2},
	{"inbound, new", false, false, 2},
	{"outbound, new", true, false, 2.5}, // it leaves after 2, when the restart probe is answered
}

func TestRoundTripsUntilMessagesFlowAgain(t *testing.T) {
	tier.Integration(t)
	for _, login := range logins {
		for _, r := range resumptions {
			t.Run(login.name+"/"+r.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t, login.name != "anonymous")
					checkTrips(t, r.count(s, s.connectFar(login.options(t))), r.trips)
				})
			})
		}
	}
}

func (r resumption) count(s *site, far *host.Runtime) float64 {
	from, to := s.near, far
	if r.outbound {
		from, to = far, s.near
	}
	arrived := make(chan struct{}, 1)
	to.Listen(func(*host.Message) { arrived <- struct{}{} })
	testbed.Check(s.t, far.Ready(s.t.Context()))
	testbed.Check(s.t, from.Send(s.t.Context(), to.Address(), "before"))
	<-arrived
	time.Sleep(2 * time.Second)
	draft := host.Draft{To: to.Address(), Value: "after"}
	if r.inFlight {
		s.router.Forget()
		from.Post(draft)
		time.Sleep(roundTrip)
	}
	s.router.Cut()
	for s.router.Connections() < 2 { // the pause before a reconnect is random
		time.Sleep(time.Millisecond)
	}
	return countTrips(func() {
		if !r.inFlight {
			from.Post(draft)
		}
		<-arrived
	})
}
