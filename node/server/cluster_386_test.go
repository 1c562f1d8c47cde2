package server

import (
	"os"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/ports"
)

func TestA32BitMemberIsRefusedBeforeItWrites(t *testing.T) {
	dir := t.TempDir()
	c := Config{Listen: "127.0.0.1:0"}
	asMember(ports.Reserve(t, 3), 0, dir)(&c)
	_, err := Start(c)
	if err == nil || !strings.Contains(err.Error(), "needs a 64-bit system") {
		t.Fatalf("got %v", err)
	}
	if files := must(os.ReadDir(dir)); len(files) > 0 {
		t.Errorf("the folder has %v", files)
	}
}
