package server

import (
	"os"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/ports"
)

func TestA32BitMemberIsRefusedBeforeItWrites(t *testing.T) {
	dir := t.TempDir()
	members := ports.Reserve(t, 3)
	cluster := &Cluster{Members: members, Listen: members[0], Secret: "a-secret-that-only-these-tests-use"}
	_, err := Start(Config{Listen: "127.0.0.1:0", DataDir: dir, Cluster: cluster})
	if err == nil || !strings.Contains(err.Error(), "needs a 64-bit system") {
		t.Fatalf("got %v", err)
	}
	if files := must(os.ReadDir(dir)); len(files) > 0 {
		t.Errorf("the folder has %v", files)
	}
}
