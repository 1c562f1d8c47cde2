package openingtest

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

const roomSecret = "a secret of more than 16 bytes"

// A use is the first thing that a client does with a new connection.
type use struct {
	name string
	// trips counts from the WebSocket upgrade: without a token, with one, and with a token function.
	trips [3]float64
	run   func(s *site, far *host.Runtime)
}

var uses = []use{
	{"login", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) { testbed.Check(s.t, far.Ready(s.t.Context())) }},
	{"send to a queue", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) {
		testbed.Check(s.t, far.Queue("other").Send(s.t.Context(), 1))
	}},
	{"first message of a queue", [3]float64{2, 2, 2}, consumeOne},
	{"subscribe to a topic", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) {
		_, err := far.Topic("news").Subscribe(s.t.Context(), func(*host.Delivered) error { return nil })
		testbed.Check(s.t, err)
	}},
	{"join an empty room", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) { s.join(far, "empty", "") }},
	{"join a room with a member", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) {
		joinMember(s, far, "chat", "")
	}},
	{"join with a secret", [3]float64{2, 2, 2}, func(s *site, far *host.Runtime) {
		joinMember(s, far, "private", roomSecret)
	}},
	{"join and read the log", [3]float64{4, 4, 4}, func(s *site, far *host.Runtime) {
		read(s, far, "chat", "", "entry", "current")
	}},
	{"join and read a snapshot and an entry", [3]float64{4, 4, 4}, func(s *site, far *host.Runtime) {
		read(s, far, "private", roomSecret, "snapshot", "entry", "current")
	}},
}

func consumeOne(s *site, far *host.Runtime) {
	handled := make(chan struct{})
	_, err := far.Queue("jobs").Consume(s.t.Context(), func(*host.Delivered) error {
		close(handled)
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

var logins = [3]struct {
	name    string
	options func(t *testing.T) host.Options
}{
	{"anonymous", func(*testing.T) host.Options { return host.Options{} }},
	{"token", func(t *testing.T) host.Options { return host.Options{Token: tokenOf(t, "far")} }},
	{"token function", func(t *testing.T) host.Options {
		token := func(context.Context) (string, error) { return tokenOf(t, "far"), nil }
		return host.Options{TokenFunc: token, Encryption: host.EncryptionRequire}
	}},
}

func TestRoundTripsUntilFirstUse(t *testing.T) {
	for i, login := range logins {
		for _, u := range uses {
			t.Run(login.name+"/"+u.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t, login.name != "anonymous")
					furnish(s)
					trips := countTrips(func() { u.run(s, s.connectFar(login.options(t))) })
					checkTrips(t, trips, u.trips[i])
				})
			})
		}
	}
}

func TestRoundTripsUntilMessagesFlowAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false)
		far := s.connectFar(host.Options{})
		arrived := make(chan struct{}, 1)
		s.near.Listen(func(*host.Message) { arrived <- struct{}{} })
		testbed.Check(t, far.Send(t.Context(), s.near.Address(), "before"))
		<-arrived
		time.Sleep(time.Second)
		s.router.Cut()
		for s.router.Connections() < 2 { // the pause before a reconnect is random
			time.Sleep(time.Millisecond)
		}
		trips := countTrips(func() {
			far.Post(host.Draft{To: s.near.Address(), Value: "after"})
			<-arrived
		})
		checkTrips(t, trips, 3.5)
	})
}
