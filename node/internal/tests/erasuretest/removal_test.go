package erasuretest

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

func (s *site) ask(c logclient.Client, q roomwire.LogRequest, payload []byte) roomwire.LogAnswer {
	q.Room = "chat"
	answer, _, err := c.Ask(s.t.Context(), q, payload)
	check(s.t, err)
	return answer
}

// retain applies limits to the chat.
func (s *site) retain(c logclient.Client, limits string) {
	check(s.t, os.WriteFile(s.Configs[0].ConfigFile, []byte("roomLogs: [{match: chat, "+limits+"}]"), 0o600))
	check(s.t, s.Nodes[s.Owner()].Reload())
	s.ask(c, roomwire.LogRequest{Do: roomwire.LogInfo}, nil)
}

var removals = map[string]func(*site, logclient.Client){
	"deletion": func(s *site, c logclient.Client) { s.ask(c, roomwire.LogRequest{Do: roomwire.LogDelete}, nil) },
	"permanent deletion": func(s *site, c logclient.Client) {
		s.ask(c, roomwire.LogRequest{Do: roomwire.LogDeletePermanently}, nil)
	},
	"expiry": func(s *site, c logclient.Client) { s.retain(c, "maxAge: 1ms") },
	"trimming": func(s *site, c logclient.Client) { // of a closed log, most of whose blob stays in use
		last := rand.Text()
		s.append(c, "chat", 4, last+strings.Repeat(".", 950))
		s.awaitIn("_logs", last, len(s.Nodes))
		s.retain(c, "maxBytes: 1KiB, trim: true")
	},
	"snapshot": func(s *site, c logclient.Client) {
		read := s.ask(c, roomwire.LogRequest{Do: roomwire.LogRead}, nil)
		end := roomwire.LogPosition{Run: read.Run, Index: read.End}
		s.ask(c, roomwire.LogRequest{Do: roomwire.LogSnapshot, LogPosition: end, Snapshot: 1, Size: 1}, []byte{0})
	},
}

func TestEachRemovalLeavesExportsAndFolders(t *testing.T) {
	tier.Integration(t)
	sizes := []int{1}
	if tier.IsLong() {
		sizes = append(sizes, 3)
	}
	for _, size := range sizes {
		for name, remove := range removals {
			t.Run(fmt.Sprint(name, " on ", size), func(t *testing.T) {
				if name != "deletion" && name != "trimming" {
					tier.Long(t) // shares its scrub with another kind
				}
				t.Parallel()
				s := newSite(t, size)
				file := filepath.Join(t.TempDir(), "node.yaml")
				check(t, os.WriteFile(file, []byte("{}"), 0o600))
				for i := range s.Configs {
					s.Configs[i].ConfigFile = file
				}
				s.Start()
				client := s.connect()
				text := rand.Text()
				s.fill(client, text)
				remove(s, client)
				s.Close() // the next run must know of the removal
				if size == 1 {
					s.checkExportLacks(text)
				}
				s.Start()
				s.awaitRemoval(text)
				if files := s.search(text); len(files) > 0 {
					t.Fatalf("the removed entry is in %q", files)
				}
				s.checkOthersAreWhole()
			})
		}
	}
}

func (s *site) checkExportLacks(text string) {
	var archive bytes.Buffer
	source := server.Config{DataDir: s.Configs[0].DataDir}
	_, err := server.Export(s.t.Context(), source, &archive, server.TransferOptions{})
	check(s.t, err)
	if got := archive.String(); strings.Contains(got, text) || !strings.Contains(got, "7777777777") {
		s.t.Error("the archive has the removed entry, or lacks another log")
	}
}

func TestErasingAUserWithoutEntriesStartsAScrub(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newSite(t, 1)
	s.Start()
	s.ask(s.connect(), roomwire.LogRequest{Do: roomwire.LogErase, User: "ann"}, nil)
	testbed.Eventually(t, "the node has finished", func() bool { return strings.Contains(s.log.String(), scrubbed) })
}
