package natsconn

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

func TestAnUnfinishedWriteThatCannotBeRemovedIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	stream := filepath.Join(dir, "jetstream", "$G", "streams", "new")
	testbed.Check(t, os.MkdirAll(stream, 0o700))
	testbed.Check(t, os.WriteFile(natsfiles.Folder(dir).KeptDir(), nil, 0o600)) // no copy can be kept
	_, err := Embedded{Dir: dir}.Start()
	if err == nil || !strings.Contains(err.Error(), stream) || strings.Contains(err.Error(), "is damaged") {
		t.Fatalf("the error must name the stream, and no damage: %v", err)
	}
}
