package server

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

func streamBytes(dir string) (size int) {
	filepath.Walk(filepath.Join(dir, "jetstream", "$G"), func(_ string, file fs.FileInfo, err error) error {
		if err == nil {
			size += int(file.Size())
		}
		return nil
	})
	return size
}

func TestMemberIsReplacedOnlyUnderItsName(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	addresses, names := ports.Reserve(t, 4), []string{"a", "b", "c"}
	member := func(name string, at int, dir string) func(*Config) {
		return func(c *Config) {
			c.DataDir, c.ClusterTimeout = dir, briefClusterTimeout
			c.Cluster = &Cluster{Members: addresses[:3], Listen: addresses[at], Secret: secret, Name: name}
		}
	}
	refused := func(name string, at int, dir, want string) {
		t.Helper()
		var c Config
		member(name, at, dir)(&c)
		contains(t, refusal(c), want)
	}
	nodes, dirs := make([]*testNode, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	startAll := func(count int) {
		var group sync.WaitGroup
		for i := range count {
			group.Go(func() { nodes[i] = start(t, "", member(names[i], i, dirs[i])) })
		}
		if group.Wait(); t.Failed() {
			t.FailNow()
		}
		for _, n := range nodes[:count] {
			eventually(t, "a member is ready", func() bool { return n.Ready() == nil })
		}
	}
	startAll(3)
	bodies := slices.Repeat([]string{strings.Repeat("x", 256<<10)}, 16)
	nodes[0].enqueue(bodies...)
	newDisk := t.TempDir()
	refused("d", 3, newDisk, "members are a, b, c. All of them are running")
	refused("b", 3, newDisk, "a cluster member named b is already running")

	nodes[2].Close()
	nodes[1].Close()
	eventually(t, "the last member is not ready", func() bool { return nodes[0].Ready() == errNoQuorum })
	nodes[0].Close()
	startAll(2) // NATS now has no name for c
	refused("d", 2, newDisk, "an empty folder and --cluster-member c (")

	replacement := start(t, "", member("c", 2, newDisk))
	eventually(t, "the replacement is ready", func() bool { return replacement.Ready() == nil })
	if held := streamBytes(newDisk); held < len(bodies)*len(bodies[0]) {
		t.Errorf("ready with %d bytes", held)
	}
	contains(t, replacement.get(Metrics, "/metrics"), "\nhyroute_replicas_current 4\n")
	refused("c", 3, dirs[2], "a cluster member named c is already running")
	for _, n := range []*testNode{nodes[0], nodes[1], replacement} {
		if log := n.log.String(); strings.Contains(log, "position file") || strings.Contains(log, "lost the end") {
			t.Errorf("a false alarm:\n%s", log)
		}
	}
}

func TestAMemberThatWaitsForItsPeersIsHealthyButNotReady(t *testing.T) {
	natstest.SkipWithoutClusters(t)
	addresses := ports.Reserve(t, 5)
	ctx, giveUp := context.WithCancel(t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer giveUp()
	config := Config{
		Listen: addresses[3], Metrics: addresses[4], DataDir: t.TempDir(),
		Cluster: &Cluster{Members: addresses[:3], Listen: addresses[0], Secret: secret},
	}
	group.Go(func() {
		if _, err := StartContext(ctx, config); err != context.Canceled {
			t.Errorf("the start ended with %v", err)
		}
	})
	for _, at := range addresses[3:] {
		for path, want := range map[string]int{"/healthz": 200, "/readyz": 503, "/ws": 503} {
			eventually(t, fmt.Sprint(path, " gives ", want), func() bool {
				response, err := http.Get("http://" + at + path)
				return err == nil && response.Body.Close() == nil && response.StatusCode == want
			})
		}
	}
}

func TestASingleNodeHoldsRequestsUntilItHasStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := newStartupGate(false)
		handler, answers := gate.handler(t.Context(), HTTP), make(chan int, 1)
		get := func(path string) {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			answers <- w.Code
		}
		go get("/ws")
		synctest.Wait()
		get("/readyz")
		early := <-answers
		gate.open(nil, map[string]http.Handler{HTTP: http.NotFoundHandler()})
		if held := <-answers; early != 503 || held != 404 {
			t.Errorf("/readyz gave %d, and the held request %d", early, held)
		}
	})
}
