package compat

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// A roamer subscribes to a pattern, behind a router that decides its node.
type roamer struct {
	*testbed.Runtime
	router *testbed.Router
	node   int
	picky  bool // a current client, which refuses the release's nodes
}

// TestRollingTopics upgrades three nodes, the queue owner last. At each stage, released and current subscribers begin
// at every node that they can use, and move to the next amid messages. While the owner stays, each gets all of them
// once and in order.
func TestRollingTopics(t *testing.T) {
	old, current := startWithRelease(t)
	cluster := old.StartCluster(t, 3, "--cluster-timeout", "10s")
	drivers := []*testbed.Driver{current.StartGo(t), current.StartJS(t), old.StartGo(t), old.StartJS(t)}
	owner := cluster.Owner()
	var roamers []*roamer
	isUpgraded := make([]bool, len(cluster.Nodes))
	for stage := 1; stage <= len(cluster.Nodes); stage++ {
		upgraded := (owner + stage) % len(cluster.Nodes)
		node := cluster.Nodes[upgraded]
		check(t, node.Stop(syscall.SIGTERM, testbed.Timeout))
		node.Use(current)
		check(t, node.Start())
		isUpgraded[upgraded] = true

		publisher := drivers[0].Connect(t, control.Options{URL: node.URL()})
		publish := func(body string) {
			delivered(t, publisher.Call(control.Call{Kind: "publish", To: "topic:///news.today", Body: body}))
		}
		for i := range len(cluster.Nodes) * len(drivers) {
			driver := drivers[i%len(drivers)]
			r := &roamer{node: i % len(cluster.Nodes), picky: strings.HasPrefix(driver.Name, current.Name)}
			r.chooseNext(isUpgraded)
			r.router = testbed.StartRouter(t, cluster.Nodes[r.node].URL())
			r.Runtime = driver.Connect(t, control.Options{URL: r.router.URL})
			r.Do("consume", "topic:///news.#")
			roamers = append(roamers, r)
		}
		if upgraded == owner {
			testbed.Eventually(t, "all have subscribed at the new owner", func() bool {
				publish("probe")
				return !slices.ContainsFunc(roamers, func(r *roamer) bool { return r.received("probe") == nil })
			})
		}

		var bodies []string
		for i := range len(roamers) + 1 {
			bodies = append(bodies, fmt.Sprint(stage, ".", i))
			publish(bodies[i])
			if i < len(roamers) {
				roamers[i].moveOn(cluster, isUpgraded)
			}
		}
		for _, r := range roamers {
			r.Find(1, func(e control.Event) bool { return e.Kind == control.Received && e.Body == bodies[len(roamers)] })
			if got := r.received(bodies...); !slices.Equal(got, bodies) {
				t.Fatalf("%s at node %d, with node %d upgraded, got %v", r.Driver.Name, r.node, upgraded, got)
			}
		}
		publisher.Do("close", "")
	}
}

func (r *roamer) chooseNext(isUpgraded []bool) {
	r.node = (r.node + 1) % len(isUpgraded)
	if r.picky && !isUpgraded[r.node] {
		r.chooseNext(isUpgraded)
	}
}

func (r *roamer) moveOn(cluster *testbed.Cluster, isUpgraded []bool) {
	r.chooseNext(isUpgraded)
	r.router.PointAt(cluster.Nodes[r.node].URL())
	r.router.Cut()
}

// received returns those of the bodies that have arrived, in that order.
func (r *roamer) received(bodies ...string) (got []string) {
	for _, e := range r.Events(control.Received) {
		if slices.Contains(bodies, e.Body) {
			got = append(got, e.Body)
		}
	}
	return got
}
