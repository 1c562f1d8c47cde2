package compat

import (
	"strings"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// TestCluster upgrades three nodes one at a time. Mixed versions must relay to each other, and the registry and the
// journal that the release wrote must outlive it.
func TestCluster(t *testing.T) { sampleReleases(t, second, testCluster) }

func testCluster(t *testing.T, release, current testbed.Build) {
	nodes := release.StartCluster(t, 3, "--cluster-timeout", "10s").Nodes
	gone := release.StartGo(t).Connect(t, control.Options{URL: nodes[0].URL(), Name: "stored"})
	delivered(t, gone.Call(control.Call{Kind: "publish", To: "queue:///jobs", Body: `{"id":"job"}`}))
	gone.Driver.Kill() // so that only the registry knows the name

	clients := current.StartGo(t)
	for i, n := range nodes {
		check(t, n.Stop(syscall.SIGTERM, testbed.Timeout))
		n.Use(current)
		check(t, n.Start())
		near := clients.Connect(t, control.Options{URL: nodes[i].URL(), Name: testbed.Unique("near")}).Listen()
		far := clients.Connect(t, control.Options{URL: nodes[(i+1)%3].URL(), Name: testbed.Unique("far")}).Listen()
		delivered(t, near.Call(control.Call{Kind: "request", To: far.Address, Deadline: 50_000}))
		near.Do("close", "")
		far.Do("close", "")
	}
	entry := openNative(t, nodes[0].URL(), "reader").ask(`"type":"read","to":"domain://registry.localhost",` +
		`"body":{"resource":"hyperty://localhost/stored"}`)
	if !strings.Contains(entry, gone.URL) {
		t.Errorf("the registry lost the name of %s: %s", gone.URL, entry)
	}
	consumer := clients.Connect(t, control.Options{URL: nodes[0].URL()})
	consumer.Do("consume", "queue:///jobs")
	consumer.Await(control.Received, "job")
}
