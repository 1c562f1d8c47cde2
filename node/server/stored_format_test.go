package server

import (
	"errors"
	"fmt"
	"testing"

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
	brief := func(c *Config) { c.ClusterTimeout = timeout / 6 }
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
