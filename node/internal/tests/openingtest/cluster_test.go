package openingtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func startCluster(t *testing.T) []*server.Server {
	settings := &destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: signingKey}}}
	return embedded.StartCluster(t, 3, server.Config{ClusterTimeout: timeouts.Long, Settings: settings}).Nodes
}

// A cluster needs real time. A busy machine can only raise a count, so a use that takes too long is tried again on a
// longer link. One that needs a further round trip fails on all of them.
func TestRoundTripsInACluster(t *testing.T) {
	tier.Integration(t)
	nodes := startCluster(t)
	near, err := host.Connect(t.Context(), nodes[0].URL(), host.Options{Token: tokenOf(t, "near"), NoDirect: true})
	testbed.Check(t, err)
	t.Cleanup(func() { near.Close() })
	s := &site{t: t, near: near, router: testbed.StartRouter(t, nodes[2].URL())}
	furnish(s)
	for _, u := range uses {
		var counts []string
		passed := false
		for delay := roundTrip / 2; delay <= 8*roundTrip && !passed; delay *= 2 {
			trips := s.countInRealTime(u, delay)
			counts = append(counts, fmt.Sprintf("%.1f", trips))
			passed = trips < u.trips+0.8
		}
		t.Logf("%s: %v", u.name, counts)
		if !passed {
			t.Errorf("%s needs more than %v round trips", u.name, u.trips)
		}
	}
}

// countInRealTime counts the round trips of a use, on a link whose round trip is delay.
func (s *site) countInRealTime(u use, delay time.Duration) float64 {
	testbed.Check(s.t, s.near.Queue("jobs").Send(s.t.Context(), "job"))
	s.setRoundTrip(delay)
	start := time.Now()
	far := s.connectFar(host.Options{Token: tokenOf(s.t, "far")})
	u.run(s, far)
	trips := float64(time.Since(start))/float64(delay) - 1
	s.setRoundTrip(0)
	testbed.Check(s.t, far.Close())
	return trips
}
