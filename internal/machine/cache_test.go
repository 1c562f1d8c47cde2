package machine

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// tinyModule exports the function f, which returns 42.
const tinyModule = "\x00asm\x01\x00\x00\x00" + "\x01\x05\x01\x60\x00\x01\x7f" + "\x03\x02\x01\x00" +
	"\x07\x05\x01\x01f\x00\x00" + "\x0a\x06\x01\x04\x00\x41\x2a\x0b"

// runCached compiles and runs tinyModule as a new process would, and returns the path of its native code.
func runCached(t *testing.T, dir string) string {
	t.Helper()
	c, err := compileWithCache(t.Context(), []byte(tinyModule), codeKey{cacheDir: dir})
	testbed.Check(t, err)
	defer c.runtime.Close(t.Context())
	instance, err := c.runtime.InstantiateModule(t.Context(), c.compiled, wazero.NewModuleConfig())
	testbed.Check(t, err)
	results, err := instance.ExportedFunction("f").Call(t.Context())
	if err != nil || results[0] != 42 {
		t.Fatalf("f returned %v, %v", results, err)
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*", "*", "*"))
	if len(paths) == 0 {
		return ""
	}
	return paths[0]
}

func TestDamagedCacheIsReplaced(t *testing.T) {
	dir := t.TempDir()
	path := runCached(t, dir)
	if path == "" {
		tier.Unsupported(t, "wazero has no compiler for this processor")
	}
	whole, err := os.ReadFile(path)
	testbed.Check(t, err)
	wantRepair := func() {
		t.Helper()
		runCached(t, dir)
		if got, _ := os.ReadFile(path); !bytes.Equal(got, whole) || !isIntact(path) {
			t.Fatalf("the cache has %x, want %x and its checksum", got, whole)
		}
	}
	replace := func(path string, content []byte) {
		t.Helper()
		testbed.Check(t, os.RemoveAll(path))
		testbed.Check(t, os.WriteFile(path, content, 0o600))
		wantRepair()
	}
	for i := range whole {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 0x40
		replace(path, flipped)
	}
	replace(path, whole[:len(whole)/2])
	for _, path := range []string{path, path + checksumSuffix, filepath.Dir(path), filepath.Dir(filepath.Dir(path))} {
		replace(path, nil)
		testbed.Check(t, os.RemoveAll(path))
		testbed.Check(t, os.Mkdir(path, 0o700))
		wantRepair()
	}

	kept := filepath.Join(dir, "kept")
	testbed.Check(t, os.Link(path, kept))
	runCached(t, dir)
	before, _ := os.Stat(kept)
	after, _ := os.Stat(path)
	if !os.SameFile(before, after) {
		t.Error("an intact file was compiled again, or the application's own file was removed")
	}
}

func TestCacheThatIsNoFolderIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	testbed.Check(t, os.WriteFile(file, nil, 0o600))
	_, err := compile(t.Context(), []byte(tinyModule), file)
	if err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("got %v, want an error that names the path", err)
	}
}
