package machine

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

// abiVersion is the version of wasm/ABI.md that this package implements.
const abiVersion = 9

// memoryPages is the memory limit of one instance: 512 MiB in pages of 64 KiB. The whole address space is reserved at
// the start, so that growing the memory never copies it; copying 300 MiB would pause the runtime for a second.
// Untouched pages use no physical memory.
const memoryPages = 8192

// code is a compiled module, which all instances with the same codeKey share. It is safe for concurrent use.
type code struct {
	runtime  wazero.Runtime
	compiled wazero.CompiledModule
}

type codeKey struct {
	sum      [sha256.Size]byte
	cacheDir string
}

var (
	codesMu sync.Mutex
	codes   = map[codeKey]*code{}
)

// compile returns the compiled module, and compiles it on first use. Compiled code is kept until the process ends,
// because a program has one module, or two during an update. With a cacheDir, the native code is also kept on disk for
// the next process.
func compile(ctx context.Context, wasm []byte, cacheDir string) (*code, error) {
	key := codeKey{sha256.Sum256(wasm), cacheDir}
	codesMu.Lock()
	defer codesMu.Unlock()
	if c := codes[key]; c != nil {
		return c, nil
	}
	config := wazero.NewRuntimeConfig().WithMemoryLimitPages(memoryPages).WithMemoryCapacityFromMax(true)
	if cacheDir != "" {
		cache, err := wazero.NewCompilationCacheWithDir(cacheDir)
		if err != nil {
			return nil, fmt.Errorf("machine: cache folder for compiled code: %w", err)
		}
		config = config.WithCompilationCache(cache)
	}
	runtime := wazero.NewRuntimeWithConfig(ctx, config)
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, runtime); err != nil {
		return nil, fmt.Errorf("machine: WASI: %w", err)
	}
	compiled, err := runtime.CompileModule(ctx, wasm)
	if err != nil {
		runtime.Close(ctx)
		return nil, fmt.Errorf("machine: compile the module: %w", err)
	}
	c := &code{runtime: runtime, compiled: compiled}
	codes[key] = c
	return c, nil
}

// instanceConfig returns the configuration of every instance. The module's Go runtime needs the clock, because it
// aborts if the time is 0, and it seeds its hash tables from the random source. The core uses neither. GOMEMLIMIT
// matters only for a module that was not pre-initialized at build time; a pre-initialized module already has its limit.
func instanceConfig(stderr *tail) wazero.ModuleConfig {
	return wazero.NewModuleConfig().
		WithName("").
		WithStartFunctions("_initialize").
		WithSysNanotime().
		WithSysWalltime().
		WithRandSource(rand.Reader).
		WithEnv("GOMEMLIMIT", "256MiB").
		WithStderr(stderr)
}

// tail keeps the last bytes that a module writes to stderr, where Go's runtime prints the reason for a crash.
type tail struct{ text []byte }

const tailSize = 4096

func (t *tail) Write(b []byte) (int, error) {
	t.text = append(t.text, b...)
	if len(t.text) > 2*tailSize {
		t.text = append(t.text[:0], t.text[len(t.text)-tailSize:]...)
	}
	return len(b), nil
}
