package crowdtest

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

func TestAListenerThatWaitsForTheNodeSendsNoProbes(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		var trace testbed.Buffer
		node := bubble.Start(t, server.Config{})
		r, router := node.ConnectRouted(host.Options{Trace: &trace})
		testbed.Check(t, r.Queue("jobs").Send(t.Context(), "opens the session"))
		router.Down.SetShape(testbed.Shape{Rate: 10_000_000, Delay: time.Second, Buffer: 1_000_000})
		sent := make(chan error)
		r.Listen(func(*host.Message) { sent <- r.Queue("jobs").Send(t.Context(), "job") })
		const backlog = 3
		for range backlog {
			r.Post(host.Draft{To: r.Address(), Value: "work"})
		}
		for range backlog {
			testbed.Check(t, <-sent)
		}
		testbed.Check(t, r.Close())
		if got := strings.Count(trace.String(), "to=hyperty://localhost/destinations size="); got != 1+backlog {
			t.Errorf("%d sends took %d messages to the service", 1+backlog, got)
		}
	})
}

// A client that has missed the answer to its first login logs in as a new run does. Only a further request shows the
// node that the subscription which followed that login is still wanted.
func TestASubscriptionOutlastsTheLossOfTheFirstAnswer(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const delay = 100 * time.Millisecond
		node := bubble.Start(t, server.Config{})
		router := node.StartRouter()
		router.Down.SetShape(testbed.Shape{Rate: 10_000_000, Delay: delay, Buffer: 1_000_000})
		r, err := host.Connect(t.Context(), router.URL, host.Options{NoDirect: true, Dial: node.Network.Dial})
		testbed.Check(t, err)
		defer r.Close()
		var missed atomic.Int64
		countEvents[host.Missed](t, r, &missed)
		time.AfterFunc(delay/2, router.Cut)
		subscribe(t, r, "news", func(string) {})
		time.Sleep(time.Minute)
		if missed.Load() > 0 {
			t.Error("the node dropped the subscription")
		}
	})
}
