package openingtest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	badToken = "not.a.token"
	// aftermath is longer than any request that a failed call may have left behind.
	aftermath = time.Minute
)

// badTokens returns a token function whose first tokens are refused.
func badTokens(t *testing.T, count int32) func(context.Context) (string, error) {
	var calls atomic.Int32
	return func(context.Context) (string, error) {
		if calls.Add(1) <= count {
			return tokenOf(t, "far") + "AAAA", nil // a text that is no JWT would count as a failure of the function
		}
		return tokenOf(t, "far"), nil
	}
}

func checkUnauthorized(t *testing.T, call string, err error) {
	t.Helper()
	if e, ok := errors.AsType[*host.Error](err); !ok || e.Code != host.Unauthorized || e.Maybe {
		t.Errorf("%s: got %v, want unauthorized without doubt", call, err)
	}
}

// countEvents counts what a member hears of others until the test ends.
func countEvents(t *testing.T, room *host.Room) *atomic.Int32 {
	count := new(atomic.Int32)
	go func() {
		for range room.Events(t.Context()) {
			count.Add(1)
		}
	}()
	return count
}

func (s *site) waiting(queue string) (count int) {
	for _, err := range s.near.Queue(queue).Browse(s.t.Context()) {
		testbed.Check(s.t, err)
		count++
	}
	return count
}

func TestARefusedLoginFailsTheFirstFlightAtOnce(t *testing.T) {
	tier.Integration(t)
	for name, token := range map[string]string{"no token": "", "bad token": badToken} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				furnish(s)
				events := countEvents(t, s.join(s.near, "watched", ""))
				trips := countTrips(func() {
					far := s.connectFar(host.Options{Token: token})
					joined := make(chan error)
					go func() {
						_, err := far.Join(t.Context(), "watched", host.JoinOptions{})
						joined <- err
					}()
					checkUnauthorized(t, "the first send", far.Queue("jobs").Send(t.Context(), "refused"))
					checkUnauthorized(t, "a later send", far.Queue("jobs").Send(t.Context(), "refused"))
					checkUnauthorized(t, "join", <-joined)
				})
				checkTrips(t, trips, 2)
				time.Sleep(aftermath)
				if jobs := s.waiting("jobs"); jobs != 1 || events.Load() != 0 {
					t.Errorf("the queue has %d jobs, and the member has had %d events; want 1 and 0", jobs, events.Load())
				}
			})
		})
	}
}

func TestAStaleTokenLosesNothing(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		furnish(s)
		var received atomic.Int32
		s.near.Listen(func(*host.Message) { received.Add(1) })
		const changes = "comm://localhost/board/changes" // a publish address, whose messages are plain JSON
		subscriber, err := s.near.Register(changes, func(*host.Message) { received.Add(1) })
		testbed.Check(t, err)
		testbed.Check(t, subscriber.Ready(t.Context()))
		far := s.connectFar(host.Options{TokenFunc: badTokens(t, 1)})
		far.Post(host.Draft{To: s.near.Address(), Value: "in a session"})
		far.Post(host.Draft{To: changes, Value: "as JSON"})
		sent := make(chan error)
		go func() { sent <- far.Queue("jobs").Send(t.Context(), "late") }()
		joinMember(s, far, "chat", "")
		testbed.Check(t, <-sent)
		time.Sleep(aftermath)
		if jobs := s.waiting("jobs"); jobs != 2 || received.Load() != 2 {
			t.Errorf("the queue has %d jobs, and %d messages have arrived; want 2 of each", jobs, received.Load())
		}
	})
}

// The third token is accepted, but the calls have failed by then.
func TestFailedCallsDoNotFollowALaterLogin(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		furnish(s)
		events := countEvents(t, s.join(s.near, "watched", ""))
		far := s.connectFar(host.Options{TokenFunc: badTokens(t, 2)})
		consumed := make(chan error)
		go func() {
			ctx, cancel := context.WithTimeout(t.Context(), aftermath)
			defer cancel()
			_, err := far.Queue("jobs").Consume(ctx, func(*host.Delivered) error { return nil })
			consumed <- err
		}()
		_, err := far.Join(t.Context(), "watched", host.JoinOptions{})
		checkUnauthorized(t, "join", err)
		checkUnauthorized(t, "consume", <-consumed)
		time.Sleep(aftermath)
		testbed.Check(t, far.Ready(t.Context()))
		if events.Load() != 0 {
			t.Errorf("the member has had %d events", events.Load())
		}
		_, err = s.near.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
			if d.Redelivered {
				t.Error("the job was delivered before")
			}
			events.Add(1)
			return nil
		})
		testbed.Check(t, err)
		time.Sleep(time.Second)
		if events.Load() != 1 {
			t.Error("the job is not in its queue")
		}
	})
}

func TestPinsApplyToTheHandshake(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false)
		furnish(s)
		route, err := s.near.Explain(t.Context(), "hyperty://localhost/destinations")
		testbed.Check(t, err)
		send := func(pin string) error {
			far := s.connectFar(host.Options{Pins: map[string]string{"destinations": pin}})
			return far.Queue("jobs").Send(t.Context(), "pinned")
		}
		checkTrips(t, countTrips(func() { testbed.Check(t, send(route.Peer)) }), 2)
		err = send(s.near.URL())
		if !errors.Is(err, &host.Error{Code: host.PinMismatch}) {
			t.Errorf("with another pin: got %v", err)
		}
		if jobs := s.waiting("jobs"); jobs != 2 {
			t.Errorf("the queue has %d jobs, want 2", jobs)
		}
	})
}

func TestAJoinThatIsCancelledDuringTheLoginLeaves(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		room := s.join(s.near, "watched", "")
		far := s.connectFar(host.Options{Token: tokenOf(t, "far")})
		ctx, cancel := context.WithTimeout(t.Context(), roundTrip/4)
		defer cancel()
		if _, err := far.Join(ctx, "watched", host.JoinOptions{}); err == nil {
			t.Fatal("the join has succeeded before the login")
		}
		time.Sleep(roundTrip * 3 / 4)
		if others := room.Others(); len(others) > 0 {
			t.Errorf("the room still lists %v", others)
		}
	})
}
