package host_test

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func echo(m *host.Message) { m.Reply(m.Text()) }

func TestRequestsAreAnsweredAfterAnyStepOfTheClock(t *testing.T) {
	url := serve(t, "{}")
	var laptop host.Laptop
	stepped := connect(t, url, host.Options{Clock: laptop.Now, Listener: echo, NoDirect: true})
	steady := connect(t, url, host.Options{Listener: echo, NoDirect: true})
	steps := []time.Duration{0, 200 * day, -200 * day, 2 * day, -56 * year, 56 * year, 100 * year, -100 * year}
	for _, step := range steps {
		laptop.MoveWallClock(step)
		// The core sees the new time before any traffic refreshes the session.
		_, err := stepped.Request(host.TestContext(t), stepped.Address(), "local")
		host.Check(t, err)
		for _, pair := range [][2]*host.Runtime{{steady, stepped}, {stepped, steady}} {
			_, err := pair[0].Request(host.TestContext(t), pair[1].Address(), "hello")
			if err != nil {
				t.Fatalf("after a step of %v: %v", step, err)
			}
		}
	}
}

// A computer without a battery boots in 1970, so each pair of runs adds decades to the stored core's clock.
func TestDeadlinesPassAfterCenturiesInAStore(t *testing.T) {
	url, store := serve(t, "{}"), t.TempDir()
	var laptop host.Laptop
	for run := range 14 {
		laptop.MoveWallClock([]time.Duration{-56 * year, 56 * year}[run%2])
		r := connect(t, url, host.Options{Clock: laptop.Now, Store: store, NoDirect: true})
		ctx := host.TestContext(t)
		_, err := r.Post(host.Draft{To: "hyperty://localhost/nobody", Value: 1, Deadline: time.Millisecond}).Wait(ctx)
		if err == nil || ctx.Err() != nil {
			t.Fatalf("run %d: the deadline did not pass: %v", run, err)
		}
		host.Check(t, r.Close())
	}
}
