package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

// TestPublishAcrossARollback replaces the node by a release while the answer to a stored batch is on its way.
func TestPublishAcrossARollback(t *testing.T) { sampleReleases(t, eighth, testPublishAcrossARollback) }

func testPublishAcrossARollback(t *testing.T, release, current testbed.Build) {
	const lines = 40
	data := t.TempDir()
	node := current.StartNode(t, "--data", data)
	list := func() string {
		return run(t, current.Root, current.Path("bin/hyroute"), "queues", "--json", "--node", node.URL())
	}
	all := fmt.Sprintf(`"waiting":%d,`, lines)
	router := testbed.StartRouter(t, node.URL())
	router.Down.SetShape(testbed.Shape{Delay: 500 * time.Millisecond})

	publish := current.Hyroute("publish", "--queue", "orders", "--relay-only", "--timeout", "1m", "--node", router.URL)
	publish.Stdin = strings.NewReader(strings.Repeat("order\n", lines))
	check(t, publish.Start())
	defer publish.Process.Kill()
	testbed.Eventually(t, "all lines in the queue", func() bool { return strings.Contains(list(), all) })
	router.Down.SetShape(testbed.Shape{})
	router.PointAt("127.0.0.1:0") // only the release may answer a repeat
	router.Cut()
	// A confirmed send shows that the earlier ones are on the disk.
	run(t, current.Root, current.Path("bin/hyroute"), "publish", "--queue", "other", "x", "--node", node.URL())
	node.Kill()
	node = release.StartNode(t, "--data", data)
	router.PointAt(node.URL())

	check(t, publish.Wait())
	if got := list(); !strings.Contains(got, all) {
		t.Errorf("%d lines were published, but the node has %s", lines, got)
	}
}
