package natsconn

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// newStoredValue returns the folder of a stopped server, and the block file that holds its one value.
func newStoredValue(t *testing.T) (dir, block string) {
	dir = t.TempDir()
	s := must(Embedded{Dir: dir}.Start())
	defer s.Close()
	c := must(s.Connect("localhost"))
	defer c.Close()
	bucket := must(c.Bucket(t.Context(), jetstream.KeyValueConfig{Bucket: "test"}))
	must(bucket.PutString(t.Context(), "key", "value"))
	blocks, _ := natsfiles.Folder(dir).BlocksOf("KV_" + bucket.Bucket())
	return dir, filepath.Join(blocks, "1.blk")
}

func TestFilesOfAnUnknownServerVersionAreNotRepaired(t *testing.T) {
	for version, repairs := range map[string]int{"2.99.0": 0, server.VERSION: 1} {
		dir, block := newStoredValue(t)
		changed := bytes.Replace(must(os.ReadFile(block)), []byte("value"), []byte("VALUE"), 1)
		if err := os.WriteFile(block, changed, 0o600); err != nil {
			t.Fatal(err)
		}
		s := must(Embedded{Dir: dir, version: version}.Start())
		s.Close()
		if stats := s.Files().Stats(); stats.Damaged != repairs || stats.Repairs != uint64(repairs) {
			t.Errorf("version %s: %+v", version, stats)
		}
	}
}

func TestAServerDoesNotStartOnAFileThatCannotBeOpened(t *testing.T) {
	t.Parallel()
	dir, block := newStoredValue(t)
	if err := errors.Join(os.Remove(block), os.Symlink(block, block)); err != nil {
		t.Fatal(err)
	}
	if _, err := (Embedded{Dir: dir}).Start(); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("the error is %v", err)
	}
	if kept := natsfiles.Folder(dir).Kept(); len(kept) > 0 {
		t.Errorf("%v were set aside", kept)
	}
}
