package natsfiles_test

import (
	"os"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

func TestGuardChecksAnOverwrittenFileAgainAtOnce(t *testing.T) {
	folder, block, content := newFolder(t)
	written := time.Now().Add(-time.Minute) // file times are coarse
	testbed.Check(t, os.Chtimes(block, written, written))
	guard := natsfiles.Guard{Folder: folder}
	if d := guard.Check(streamName, 1, count); d != nil {
		t.Fatal(d)
	}
	clear(content[:32])
	testbed.Check(t, os.WriteFile(block, content, 0o600))
	if guard.Check(streamName, 1, count) == nil {
		t.Error("the guard trusts its earlier check")
	}
}
