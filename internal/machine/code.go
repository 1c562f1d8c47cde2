package machine

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

// abiVersion is the version of wasm/ABI.md that this package implements.
const abiVersion = 10

// memoryPages is the memory limit of one instance, 512 MiB, in pages of pageSize bytes.
const (
	memoryPages = 8192
	pageSize    = 64 << 10
)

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
	c, err := compileWithCache(ctx, wasm, key)
	if err != nil {
		return nil, err
	}
	codes[key] = c
	return c, nil
}

// compileWithCache uses the key's cache folder, if it has one. The cache only saves time, so nothing in that folder
// makes it fail.
func compileWithCache(ctx context.Context, wasm []byte, key codeKey) (*code, error) {
	if key.cacheDir == "" {
		return newCode(ctx, wasm, nil)
	}
	if err := os.MkdirAll(key.cacheDir, 0o700); err != nil {
		return nil, fmt.Errorf("machine: cache folder for compiled code: %w", err)
	}
	// The application may keep other files in its folder.
	cache := diskCache(filepath.Join(key.cacheDir, fmt.Sprintf("hyroute-%x", key.sum[:8])))
	c, cacheErr := newCachedCode(ctx, wasm, cache)
	var err error
	if cacheErr == nil {
		cacheErr = cache.writeChecksums()
	} else {
		c, err = newCode(ctx, wasm, nil)
	}
	if err == nil && cacheErr != nil {
		slog.Warn("hyroute: cannot cache the compiled module", "folder", key.cacheDir, "error", cacheErr)
	}
	return c, err
}

func newCachedCode(ctx context.Context, wasm []byte, folder diskCache) (*code, error) {
	if err := folder.removeDamaged(); err != nil {
		return nil, err
	}
	cache, err := wazero.NewCompilationCacheWithDir(string(folder))
	if err != nil {
		return nil, err
	}
	return newCode(ctx, wasm, cache)
}

// newCode compiles the module. cache may be nil.
func newCode(ctx context.Context, wasm []byte, cache wazero.CompilationCache) (*code, error) {
	config := wazero.NewRuntimeConfig().WithMemoryLimitPages(memoryPages).WithCompilationCache(cache)
	runtime := wazero.NewRuntimeWithConfig(ctx, config)
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, runtime); err != nil {
		return nil, fmt.Errorf("machine: WASI: %w", err)
	}
	compiled, err := runtime.CompileModule(ctx, wasm)
	if err != nil {
		runtime.Close(ctx)
		return nil, fmt.Errorf("machine: compile the module: %w", err)
	}
	return &code{runtime: runtime, compiled: compiled}, nil
}

// initialMemory returns the size of a new instance's memory, in bytes.
func (c *code) initialMemory() int {
	size := 0
	for _, memory := range c.compiled.ExportedMemories() {
		size = max(size, int(memory.Min())*pageSize)
	}
	return size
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
