// Package erasuretest searches the data folders of real nodes for the bytes of removed log entries.
package erasuretest

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/server"
)

const (
	statedTime = 5 * time.Minute // docs/stored-rooms.md#erasing
	neighbours = 8
	scrubbed   = "erased log entries are removed"
)

var check = testbed.Check

func TestMain(m *testing.M) {
	roomlog.DefaultPolicy.Idle = 200 * time.Millisecond
	roomlog.DefaultPolicy.Threshold = 0
	roomlog.DefaultPolicy.DeferredScrubDelay = 5 * time.Second
	if !tier.IsLong() {
		roomlog.DefaultPolicy.ScrubDelay = time.Second
	}
	os.Exit(m.Run())
}

// A site is a single node or a cluster.
type site struct {
	*embedded.Cluster
	t    *testing.T
	idle bool // nothing is written after the erasure
	log  testbed.Buffer
}

func newSite(t *testing.T, size int) *site {
	s := &site{t: t}
	t.Cleanup(func() { // first, so that it runs after the nodes have stopped
		if t.Failed() || testing.Verbose() {
			t.Log(s.log.String())
		}
	})
	config := server.Config{Logger: slog.New(slog.NewTextHandler(&s.log, nil))}
	if size > 1 {
		config.ClusterTimeout = timeouts.Short
	}
	s.Cluster = embedded.NewCluster(t, size, config)
	return s
}

func (s *site) connect() logclient.Client {
	c, err := logclient.Connect(s.t.Context(), s.Nodes[s.Owner()].URL())
	check(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// search returns the files that have the text.
func (s *site) search(text string) (files []string) {
	for _, config := range s.Configs {
		// NATS may delete any file meanwhile.
		_ = filepath.WalkDir(config.DataDir, func(path string, _ fs.DirEntry, _ error) error {
			if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) {
				files = append(files, path)
			}
			return nil
		})
	}
	return files
}

// awaitIn waits until a stream has the text in so many files.
func (s *site) awaitIn(stream, text string, count int) {
	testbed.Eventually(s.t, fmt.Sprint(stream, " has the entry in ", count, " files"), func() bool {
		found := slices.DeleteFunc(s.search(text), func(path string) bool { return !strings.Contains(path, stream) })
		return len(found) >= count
	})
}

func (s *site) append(c logclient.Client, room string, number int, entry string) {
	_, err := c.Append(s.t.Context(), room, number, entry)
	check(s.t, err)
}

// fill leaves the text in the journal, in a discarded blob and in the present one, among the blobs of other logs.
func (s *site) fill(c logclient.Client, text string) {
	for i := range neighbours {
		s.append(c, fmt.Sprint("other.", i), 1, strings.Repeat(fmt.Sprint(i), 20_000))
	}
	s.append(c, "chat", 1, "before")
	s.append(c, "chat", 2, text)
	s.awaitIn("_journal", text, len(s.Nodes))
	s.awaitIn("_logs", text, len(s.Nodes))
	after := rand.Text()
	s.append(c, "chat", 3, after)
	s.awaitIn("_logs", after, len(s.Nodes))
}

func (s *site) erase(c logclient.Client) {
	q := roomwire.LogRequest{Do: roomwire.LogErase, Room: "chat", Writer: logclient.Writer, First: 2}
	answer, _, err := c.Ask(s.t.Context(), q, nil)
	if err != nil || answer.Erased != 1 {
		s.t.Fatalf("erased %d: %v", answer.Erased, err)
	}
}

// awaitRemoval returns when the bytes must be gone.
func (s *site) awaitRemoval(text string) {
	if tier.IsLong() {
		s.watch(text)
		return
	}
	testbed.Eventually(s.t, "the node has finished", func() bool { return strings.Contains(s.log.String(), scrubbed) })
}

// watch returns when the text is gone or its time is over. Unless the site is idle, it appends to another log.
func (s *site) watch(text string) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.t.Context(), statedTime)
	defer cancel()
	c := s.connect()
	for number := 1; ctx.Err() == nil && (number%50 != 0 || len(s.search(text)) > 0); number++ {
		if !s.idle {
			s.append(c, "busy", number, "line")
		}
		time.Sleep(20 * time.Millisecond)
	}
	s.t.Log("searched after", time.Since(began).Round(time.Second))
}

func (s *site) checkOthersAreWhole() logclient.Client {
	s.Start()
	c := s.connect()
	for i := range neighbours {
		got, err := c.Read(s.t.Context(), fmt.Sprint("other.", i))
		if err != nil || len(got) != 1 || got[0] != strings.Repeat(fmt.Sprint(i), 20_000) {
			s.t.Errorf("log %d has %.9q: %v", i, got, err)
		}
	}
	return c
}

func (s *site) checkChat(c logclient.Client) {
	if got, err := c.Read(s.t.Context(), "chat"); err != nil || len(got) != 2 || got[0] != "before" {
		s.t.Errorf("the chat has %q: %v", got, err)
	}
}

func TestErasedBytesLeaveTheFolders(t *testing.T) {
	tier.Integration(t)
	for name, c := range map[string]struct {
		size int
		// erase returns with all nodes running.
		erase func(*site, logclient.Client)
	}{
		"single":                   {1, (*site).erase},
		"single with a restart":    {1, eraseAndRestart},
		"cluster":                  {3, (*site).erase},
		"cluster with one absent":  {3, eraseWithoutOneMember},
		"cluster at rest":          {3, eraseAndRest},
		"cluster with a new owner": {3, eraseAndStopOwner},
	} {
		t.Run(name, func(t *testing.T) {
			if c.size > 1 {
				tier.Long(t) // waits minutes for the members' Raft snapshots
			}
			t.Parallel()
			s := newSite(t, c.size)
			s.Start()
			client := s.connect()
			text := rand.Text() // no compression can hide it
			s.fill(client, text)
			c.erase(s, client)
			s.awaitRemoval(text)
			if files := s.search(text); len(files) > 0 {
				t.Fatalf("the erased entry is in %q", files)
			}
			s.checkChat(s.checkOthersAreWhole())
		})
	}
}

func eraseAndRestart(s *site, c logclient.Client) {
	s.erase(c)
	s.Close()
	s.Start()
}

func eraseAndRest(s *site, c logclient.Client) {
	s.erase(c)
	s.idle = true
}

// eraseAndStopOwner leaves the scrub to the next owner.
func eraseAndStopOwner(s *site, c logclient.Client) {
	s.erase(c)
	s.Kill(s.Owner())
	s.Owner()
	s.Start()
}

// eraseWithoutOneMember brings the member back after the others have scrubbed their files.
func eraseWithoutOneMember(s *site, c logclient.Client) {
	s.Kill((s.Owner() + 1) % len(s.Nodes))
	s.erase(c)
	testbed.Eventually(s.t, "the owner waits for the member", func() bool {
		return strings.Contains(s.log.String(), "members are away")
	})
	s.Start()
}
