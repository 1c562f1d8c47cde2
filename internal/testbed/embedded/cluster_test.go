package embedded

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/server"
)

func TestKilledOwnerIsReplacedAndCatchesUp(t *testing.T) {
	tier.Integration(t)
	c := StartCluster(t, 3, server.Config{Metrics: testbed.AnyPort, ClusterTimeout: timeouts.Short})
	c.AwaitCopies()
	killed := c.Owner()
	c.Kill(killed)
	if c.Owner() == killed {
		t.Error("the killed node is still the owner")
	}
	c.Start()
	c.AwaitCopies()
}
