// Package wasmtest builds hyroute.wasm for tests, from the current sources.
package wasmtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

var (
	mu    sync.Mutex
	built = map[string][]byte{}
)

// Module returns hyroute.wasm, built once per process for each set of build tags. The test fails if the build does.
func Module(t testing.TB, tags ...string) []byte {
	t.Helper()
	mu.Lock()
	defer mu.Unlock()
	key := strings.Join(tags, ",")
	if wasm, ok := built[key]; ok {
		return wasm
	}
	out := filepath.Join(t.TempDir(), "hyroute.wasm")
	build := exec.Command("go", "run", "-trimpath", "github.com/hyroute/hyroute/wasm/build", "-tags="+key, out)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOARCH=")
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the module: %v\n%s", err, text)
	}
	wasm, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	built[key] = wasm
	return wasm
}
