package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
)

// A quarter of this budget holds about 100 logs.
const (
	littleMemory = "limits: {memory: 1MiB}"
	closedLogs   = 120
)

func (n *testNode) logs() *roomlog.Store { return n.owner.current.Load().logs }

// eachLog calls do for each of closedLogs, with its room and its first entry.
func (n *testNode) eachLog(do func(c logclient.Client, room, entry string) error) {
	n.t.Helper()
	c := must(logclient.Connect(n.t.Context(), n.URL()))
	defer c.Close()
	check(n.t, logclient.Each(closedLogs, 4, func(i int) error {
		return do(c, fmt.Sprint("doc.", i), strings.Repeat(fmt.Sprint(i), 300))
	}))
}

func (n *testNode) appendToLogs() {
	n.t.Helper()
	n.eachLog(func(c logclient.Client, room, entry string) error {
		_, err := c.Append(n.t.Context(), room, 1, entry)
		return err
	})
}

func (n *testNode) expectLogs(entries int) {
	n.t.Helper()
	n.eachLog(func(c logclient.Client, room, entry string) error {
		got, err := c.Read(n.t.Context(), room)
		if err == nil && !slices.Equal(got, slices.Repeat([]string{entry}, entries)) {
			err = fmt.Errorf("%s has %.9q", room, got)
		}
		return err
	})
}

func (n *testNode) fillAndOffload() {
	n.t.Helper()
	n.appendToLogs()
	eventually(n.t, "logs are offloaded", func() bool { return n.logs().Stats().Offloaded > 0 })
}

func TestOffloadedLogsSurviveABackupAndAnExport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := start(t, littleMemory, withData(dir))
	n.fillAndOffload()
	n.Close()

	imported := withData(t.TempDir())
	check(t, importInto(t, exported(t, withData(dir)), imported))
	start(t, "", imported).expectLogs(1)

	restored := start(t, "", withData(copyFolder(t, dir)))
	restored.eachLog(func(c logclient.Client, room, entry string) error { // as a closing page does, without waiting
		q := roomwire.LogRequest{Do: roomwire.LogAppend, Room: room, Writer: logclient.Writer}
		for q.First = 2; q.First < 5; q.First++ {
			c.PostRequest(c.Draft(q, roomwire.AppendSized(nil, []byte(entry))))
		}
		_, err := c.Append(t.Context(), room, 5, entry)
		return err
	})
	restored.expectLogs(5)
	contains(t, restored.get(Metrics, "/metrics"), "\nhyroute_room_logs_offloaded 0\n")
	eventually(t, "the stream is empty", func() bool {
		stream := must(restored.storage.journal.JetStream.Stream(t.Context(), "hyroute_localhost_logs"))
		return stream.CachedInfo().State.Msgs == 0
	})
}

func TestLostOffloadedLogsAreReportedAndStopTheExport(t *testing.T) {
	t.Parallel()
	whole := t.TempDir()
	n := start(t, littleMemory, withData(whole))
	n.fillAndOffload()
	n.Close()
	for name, damage := range map[string]func(stream string) error{
		"deleted":   os.RemoveAll,
		"cut short": func(stream string) error { return os.Truncate(filepath.Join(stream, "msgs", "1.blk"), 100) },
	} {
		dir := copyFolder(t, whole)
		check(t, damage(filepath.Join(dir, "jetstream", "$G", "streams", "hyroute_localhost_logs")))
		n := start(t, "", withData(dir))
		n.enqueue("order")
		eventually(t, "a metric shows the loss", func() bool {
			return strings.Contains(n.get(Metrics, "/metrics"), "\nhyroute_storage_copy_complete 0\n")
		})
		contains(t, n.log.String(), "closed logs are missing")
		n.Close()
		_, err := Export(t.Context(), Config{DataDir: dir}, &strings.Builder{}, TransferOptions{})
		if !errors.Is(err, roomlog.ErrDamaged) {
			t.Errorf("the export of a stream that was %s: %v", name, err)
		}
	}
}

func TestOffloadingToExternalNATS(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	limited := func(limits string) func(*Config) {
		return onNATS(runNATS(t, "max_payload: 1024\n"+fmt.Sprintf(account, "max_file: 64MB, "+limits)))
	}
	n := start(t, littleMemory, limited("max_bytes_required: true"))
	n.fillAndOffload()
	n.expectLogs(1)

	n = start(t, littleMemory, limited("max_streams: 6"))
	n.appendToLogs()
	eventually(t, "it warns", func() bool { return strings.Contains(n.log.String(), "closed logs stay") })
	contains(t, n.log.String(), "maximum number of streams")
	n.expectLogs(1)
}
