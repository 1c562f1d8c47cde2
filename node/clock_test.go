package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

type skewedClock struct {
	systemClock
	ahead time.Duration
}

func (c skewedClock) Now() time.Time { return time.Now().Round(0).Add(c.ahead) }

func TestAClusterNodeWithAWrongClockCostsNoName(t *testing.T) {
	t.Parallel()
	server := natstest.Single(t)
	join := func(ahead time.Duration) *world {
		clock := skewedClock{ahead: ahead}
		member, err := cluster.Join(t.Context(), cluster.Config{
			Conn: server.Connect(domain), Timeout: time.Hour,
			Clock: func() (time.Time, time.Duration) { return clock.Now(), 0 },
		})
		check(t, err)
		w := newWorld(t, func(c *Config) {
			c.Cluster, c.Clock, c.Limits.PingEvery, c.Limits.AbsentAfter = member, clock, time.Hour, time.Hour
		})
		w.until("the clocks are compared", func() bool { return ahead == 0 || member.Mesh().ClockError() != 0 })
		return w
	}
	right := join(0).enter()
	join(0)
	var names []string
	register := func(u *user) {
		name := fmt.Sprint(x, len(names))
		u.expect(200, create(u, name, ""))
		names = append(names, name)
	}
	for range 12 {
		register(right)
	}
	for _, ahead := range []time.Duration{2 * time.Hour, -2 * time.Hour} {
		wrong := join(ahead).enter()
		wrong.expect(403, create(wrong, names[0], ""))
		register(wrong)
		for _, name := range names {
			right.expect(200, read(right, name))
			wrong.expect(200, read(wrong, name))
		}
	}
}
