// Package releasetest skips tests that depend on the details of a Go release.
package releasetest

import (
	"runtime"
	"testing"

	"github.com/hyroute/hyroute/wasm/internal/gorelease"
)

// SkipUnlessOptimized skips a test of the optimization steps under a Go release whose modules they leave unprocessed.
func SkipUnlessOptimized(t testing.TB) {
	t.Helper()
	if !gorelease.Verified(runtime.Version()) {
		t.Skipf("modules built by %s are not optimized", runtime.Version())
	}
}
