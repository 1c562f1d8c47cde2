package natsconn

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed"
)

func setModified(t *testing.T, path string, at time.Time) {
	t.Helper()
	testbed.Check(t, os.Chtimes(path, at, at))
}

func modified(path string) time.Time { return must(os.Stat(path)).ModTime() }

func TestRewriteCoversLastBlocksAndRecentFiles(t *testing.T) {
	old := time.Now().Add(-2 * time.Hour)
	recent := old.Add(time.Hour)
	files := map[string]time.Time{"a/2.blk": old, "a/9.blk": recent, "a/10.blk": old, "b/1.blk": old, "b/commit": recent}
	for want, since := range map[string]time.Time{
		"a/10.blk b/1.blk":                  {},
		"a/10.blk b/1.blk a/9.blk b/commit": old.Add(time.Minute),
	} {
		dir := t.TempDir()
		content := strings.Repeat("0123456", 20_000)
		for name, at := range files {
			path := filepath.Join(dir, name)
			testbed.Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
			testbed.Check(t, os.WriteFile(path, []byte(content), 0o600))
			setModified(t, path, at)
		}
		testbed.Check(t, rewriteUnsynced(dir, since))
		for name := range files {
			path := filepath.Join(dir, name)
			if written := modified(path).After(recent.Add(time.Minute)); written != strings.Contains(want, name) {
				t.Errorf("%s written: %v, want only %s", name, written, want)
			}
			if string(must(os.ReadFile(path))) != content {
				t.Errorf("%s has changed", name)
			}
		}
	}
}

func TestStorageStaysStoppedUntilUnsyncedDataIsWrittenAgain(t *testing.T) {
	dir := t.TempDir()
	s := must(Embedded{Dir: dir}.Start())
	defer s.Close()
	s.stop() // the test restarts the server itself
	c := must(s.Connect("localhost"))
	must(must(c.Bucket(t.Context(), jetstream.KeyValueConfig{Bucket: "test"})).PutString(t.Context(), "key", "value"))
	c.Close()
	block := must(filepath.Glob(filepath.Join(dir, "jetstream", "$G", "streams", "*", "msgs", "1.blk")))[0]
	unwritable := filepath.Join(dir, "jetstream", "1.blk")
	if err := os.Symlink(dir, unwritable); err != nil {
		t.Skip("needs symbolic links:", err)
	}

	s.log.Errorf("Critical write error: %s", "input/output error")
	for range 2 {
		err := s.restart(func() error { return nil })
		if err == nil || s.running.Load().Running() || !s.Failed() {
			t.Fatalf("restarted with %v; failed: %v", err, s.Failed())
		}
	}

	testbed.Check(t, os.Remove(unwritable))
	old := time.Now().Add(-time.Hour)
	testbed.Check(t, s.restart(func() error { return os.Chtimes(block, old, old) }))
	if !modified(block).After(old.Add(time.Minute)) {
		t.Error("the last block was not written again")
	}
	if s.Failed() || s.Failures() != 1 {
		t.Errorf("failed: %v, after %d failures", s.Failed(), s.Failures())
	}
	c = must(s.Connect("localhost"))
	defer c.Close()
	must(must(c.Bucket(t.Context(), jetstream.KeyValueConfig{Bucket: "test"})).Get(t.Context(), "key"))
}
