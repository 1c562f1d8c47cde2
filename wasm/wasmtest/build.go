// Package wasmtest builds hyroute.wasm for tests, from the current sources.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package wasmtest

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/wasm/internal/gorelease"
	"github.com/hyroute/hyroute/wasm/module"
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
	wasm, _, err := module.Build(tags...)
	if err != nil {
		t.Fatal(err)
	}
	built[key] = wasm
	return wasm
}

// SkipUnlessOptimized skips a test of the optimization steps under a Go release whose modules they leave unprocessed.
func SkipUnlessOptimized(t testing.TB) {
	t.Helper()
	if !gorelease.Verified(runtime.Version()) {
		t.Skipf("modules built by %s are not optimized", runtime.Version())
	}
}
