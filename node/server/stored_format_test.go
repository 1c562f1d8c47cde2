package server

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

func TestASingleNodeShowsItsFormat(t *testing.T) {
	n := start(t, "", withData(t.TempDir()))
	contains(t, n.get(Metrics, "/metrics"), `hyroute_storage_format_info{format="1",oldest_release="0.2.0",release="`)
	contains(t, n.log.String(), "format=1 oldest_release=0.2.0")
}

func TestEachFormatHasARelease(t *testing.T) {
	for format := 1; format <= journal.Format; format++ {
		if journal.OldestRelease(format) == "" {
			t.Errorf("format %d has no release", format)
		}
	}
}

func TestNoNodeIsReadyBesideAnOwnerWithANewerFormat(t *testing.T) {
	servers := onNATS(runNATS(t, "jetstream { store_dir: DIR }"))
	brief := func(c *Config) { c.ClusterTimeout = briefClusterTimeout }
	owner, running := start(t, "", servers, brief), start(t, "", servers, brief)
	eventually(t, "the second node is ready", func() bool { return running.Ready() == nil })
	contains(t, running.get(Metrics, "/metrics"), "\nhyroute_ready 1\n")

	owner.storage.format.raise(journal.Format + 1) // as a later release would
	eventually(t, "the running node is not ready", func() bool {
		return errors.Is(running.Ready(), durable.ErrNewerFormat)
	})
	contains(t, running.get(Metrics, "/metrics"), "\nhyroute_ready 0\n")
	var c Config
	servers(&c)
	brief(&c)
	contains(t, refusal(c), fmt.Sprint("it has format ", journal.Format+1))
}

func TestEventsWaitForANodeThatCannotReadThem(t *testing.T) {
	t.Parallel()
	url := runNATS(t, "jetstream { store_dir: DIR }")
	conn := must(natsconn.External{URLs: []string{url}}.Connect("localhost", timeouts.Long, nil))
	defer conn.Close()
	// This member names no formats.
	old := must(cluster.Join(t.Context(), cluster.Config{Conn: conn, Timeout: briefClusterTimeout}))
	defer old.Close()
	check(t, old.Mesh().Start())
	n := start(t, "events: {publish: [logs]}", onNATS(url), func(c *Config) { c.ClusterTimeout = briefClusterTimeout })
	c := must(logclient.Connect(t.Context(), n.URL()))
	defer c.Close()
	events := make(chan string, 1)
	must(c.Topic("$SYS.events.log.changed").Subscribe(t.Context(), func(d *host.Delivered) error {
		events <- d.Text()
		return nil
	}))
	must(c.Append(t.Context(), "doc", 1, "entry"))
	eventually(t, "events are delayed", func() bool { return strings.Contains(n.log.String(), "events are delayed") })
	if format := n.storage.format.get(); format != 2 {
		t.Errorf("format %d beside a node that reads only 2", format)
	}

	old.Close()
	eventually(t, "the event arrives", func() bool { return len(events) > 0 })
	contains(t, <-events, `"room":"doc"`)
	contains(t, n.log.String(), "format=3 oldest_release=0.4.0")
}
