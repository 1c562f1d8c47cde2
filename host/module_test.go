package host

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/wasmtest"
	"github.com/hyroute/hyroute/runtime/engine"
)

// cache keeps the compiled module for all tests of one run.
var cache string

func TestMain(m *testing.M) {
	if text := os.Getenv(lifeVariable); text != "" {
		if err := live(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	var err error
	if cache, err = os.MkdirTemp("", "hyroute"); err != nil {
		panic(err)
	}
	code := m.Run()
	os.RemoveAll(cache)
	os.Exit(code)
}

var compiled sync.Once

// compile fills the cache.
func compile(wasm []byte) error {
	// Compiling takes long under the race detector, and no test waits for it that way.
	key, err := identity.New()
	if err != nil {
		return err
	}
	runtime, err := key.RuntimeURL(testDomain)
	if err != nil {
		return err
	}
	m, _, err := machine.Module(wasm, engine.Config{Runtime: runtime, Wall: 1, Seed: 1}, machine.Options{CacheDir: cache})
	if err != nil {
		return err
	}
	return m.Close()
}

// module is hyroute.wasm, built once for all tests.
func module(t *testing.T) []byte {
	t.Helper()
	tier.Integration(t)
	b := wasmtest.Module(t)
	compiled.Do(func() {
		if err := compile(b); err != nil {
			t.Fatal(err)
		}
	})
	return b
}
