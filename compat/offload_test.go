package compat

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/ports"
)

// closedLogs take more than a quarter of the memory that littleMemory allows, so the current build offloads some.
const closedLogs = 500

func littleMemory(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "node.yaml")
	check(t, os.WriteFile(file, []byte("limits: {memory: 4MiB}"), 0o600))
	return file
}

// useLogs checks that each log has so many entries, and appends another if asked.
func useLogs(t *testing.T, n *testbed.Node, entries int, more bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testbed.Timeout)
	defer cancel()
	c, err := logclient.Connect(ctx, n.URL())
	check(t, err)
	defer c.Close()
	check(t, logclient.Each(closedLogs, 8, func(i int) error {
		room, entry := fmt.Sprint("doc.", i), strings.Repeat(fmt.Sprint(i), 100)
		got, err := c.Read(ctx, room)
		if err == nil && !slices.Equal(got, slices.Repeat([]string{entry}, entries)) {
			return fmt.Errorf("%s has %.9q, want %d entries", room, got, entries)
		} else if err == nil && more {
			_, err = c.Append(ctx, room, entries+1, entry)
		}
		return err
	}))
}

// A meteredNode has a listener for metrics.
type meteredNode struct {
	*testbed.Node
	metrics string
}

func launchMetered(t *testing.T, b testbed.Build, flags ...string) meteredNode {
	at := ports.Reserve(t, 1)[0]
	n := b.NewNode(t, append(flags, "--metrics", at, "--config", littleMemory(t))...)
	check(t, n.Launch(t.Context()))
	return meteredNode{n, at}
}

// shows reports whether a metric is above 0.
func (n meteredNode) shows(metric string) bool {
	response, err := http.Get("http://" + n.metrics + "/metrics")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	_, value, found := strings.Cut(string(text), "\nhyroute_"+metric+" ")
	return found && !strings.HasPrefix(value, "0\n")
}

func (n meteredNode) awaitMetric(t *testing.T, metric string) {
	t.Helper()
	check(t, n.Await(t.Context(), metric, func() bool { return n.shows(metric) }))
}

// TestPendingScrub has a release use, and offload, a journal from which a deleted log has yet to be scrubbed.
func TestPendingScrub(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release, current testbed.Build) {
		dir := t.TempDir()
		n := current.StartNode(t, "--data", dir)
		c, err := logclient.Connect(t.Context(), n.URL())
		check(t, err)
		_, err = c.Append(t.Context(), "deleted", 1, "text")
		check(t, err)
		_, _, err = c.Ask(t.Context(), roomwire.LogRequest{Do: roomwire.LogDelete, Room: "deleted"}, nil)
		check(t, err)
		c.Close()
		n.Kill()

		old := launchMetered(t, release, "--data", dir)
		check(t, old.AwaitReady(t.Context()))
		useLogs(t, old.Node, 0, true)
		if release.Name >= fourth {
			old.awaitMetric(t, "room_logs_offloaded")
		}
		check(t, old.Stop(syscall.SIGTERM, testbed.Timeout))
		useLogs(t, current.StartNode(t, "--data", dir), 1, false)
	})
}

// TestLogsOfARelease offloads them while they are in use. The release must take the folder's export. If it cannot
// offload logs, it must refuse the folder itself.
func TestLogsOfARelease(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release, current testbed.Build) {
		dir, moved, archive := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "archive")
		old := release.StartNode(t, "--data", dir)
		useLogs(t, old, 0, true)
		old.Kill()

		n := launchMetered(t, current, "--data", dir)
		check(t, n.AwaitReady(t.Context()))
		useLogs(t, n.Node, 1, true)
		n.awaitMetric(t, "room_logs_offloaded")
		check(t, n.Stop(syscall.SIGTERM, testbed.Timeout))

		if release.Name < fourth {
			const refusal = "newer version of hyroute: it has format 3"
			if err := old.Start(); err == nil || !strings.Contains(err.Error(), refusal) {
				t.Fatalf("the release does not refuse the folder: %v", err)
			}
		}
		if output, err := current.Hyroute("export", "--data", dir, archive).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		if output, err := release.Hyroute("import", "--data", moved, archive).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		useLogs(t, release.StartNode(t, "--data", moved), 2, false)
		useLogs(t, current.StartNode(t, "--data", dir), 2, false)
	})
}

// TestOffloadedLogsOfARelease reads and extends the logs that a killed release had offloaded.
func TestOffloadedLogsOfARelease(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release, current testbed.Build) {
		dir := t.TempDir()
		old := launchMetered(t, release, "--data", dir)
		check(t, old.AwaitReady(t.Context()))
		useLogs(t, old.Node, 0, true)
		old.awaitMetric(t, "room_logs_offloaded")
		old.Kill()

		n := current.StartNode(t, "--data", dir)
		useLogs(t, n, 1, true)
		useLogs(t, n, 2, false)
	})
}

// TestLogsInAMixedCluster keeps them in the journal until all members can offload. Then the owner loses its disk.
func TestLogsInAMixedCluster(t *testing.T) { sampleReleases(t, third, testLogsInAMixedCluster) }

func testLogsInAMixedCluster(t *testing.T, release, current testbed.Build) {
	members, dir, nodes := ports.Reserve(t, 3), t.TempDir(), make([]meteredNode, 3)
	launch := func(b testbed.Build, i int) {
		flags := append(testbed.MemberFlags(members, i), "--data", fmt.Sprint(dir, "/", i), "--cluster-timeout", "5s")
		nodes[i] = launchMetered(t, b, flags...)
	}
	restart := func(b testbed.Build, i int) {
		check(t, nodes[i].Stop(syscall.SIGTERM, testbed.Timeout))
		launch(b, i)
		check(t, nodes[i].AwaitReady(t.Context()))
	}
	owner := func(alive int) (i int) {
		check(t, nodes[alive].Await(t.Context(), "an owner", func() bool {
			i = slices.IndexFunc(nodes, func(n meteredNode) bool { return n.shows("queue_owner") })
			return i >= 0
		}))
		return i
	}
	for i := range nodes {
		launch(current, i)
	}
	for _, n := range nodes {
		check(t, n.AwaitReady(t.Context()))
	}
	old := (owner(0) + 1) % 3
	restart(release, old)
	useLogs(t, nodes[old].Node, 0, true)
	if i := owner(old); release.Name < fourth && i != old { // the release may have won an election meanwhile
		nodes[i].awaitMetric(t, "room_log_offload_failures_total")
		advised := func() bool { return strings.Contains(nodes[i].Output(), "upgrade them") }
		check(t, nodes[i].Await(t.Context(), "the advice to upgrade", advised))
		if nodes[i].shows("room_logs_offloaded") {
			t.Fatalf("the owner does not wait for the release:\n%s", nodes[i].Output())
		}
	}
	restart(current, old)
	lost := owner(old)
	nodes[lost].awaitMetric(t, "room_logs_offloaded")

	nodes[lost].Kill()
	check(t, os.RemoveAll(fmt.Sprint(dir, "/", lost)))
	other := (lost + 1) % 3
	nodes[owner(other)].awaitMetric(t, "room_logs_offloaded")
	useLogs(t, nodes[other].Node, 1, false)
	launch(current, lost)
	check(t, nodes[lost].AwaitReady(t.Context()))
	nodes[other].Kill() // now nothing works without the new member's copies
	owner(lost)
	useLogs(t, nodes[lost].Node, 1, true)
	useLogs(t, nodes[lost].Node, 2, false)
}
