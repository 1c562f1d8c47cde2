// Package testbed runs real nodes and clients as child processes, from this checkout or from a release, and lets tests
// control the Go and the JavaScript client through one interface.
package testbed

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Timeout bounds every wait for something that must happen.
var Timeout = timeouts.Long

// Build is a source tree after `make build`.
type Build struct {
	Name string
	Root string
}

var checkout = sync.OnceValue(func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
})

// Current is this checkout.
func Current() Build { return Build{Name: "current", Root: checkout()} }

// Path locates a file of the build.
func (b Build) Path(name string) string { return filepath.Join(b.Root, name) }

// Hyroute prepares a run of the build's command.
func (b Build) Hyroute(args ...string) *exec.Cmd {
	command := exec.Command(b.Path("bin/hyroute"), args...)
	command.Dir = b.Root
	return command
}

var (
	compiledMu sync.Mutex
	compiled   = map[string]bool{}
)

// CompilePeer builds the remote-controlled Go client with the build's library, and returns its path.
func (b Build) CompilePeer() (string, error) {
	return b.Compile("e2e/peer/main.go", "e2e/peer", "internal/testbed/apidriver", "internal/testbed/control",
		"internal/testbed/measure", "internal/testbed/remote", "internal/testbed/timeouts")
}

// Compile builds a program of this checkout against the build's packages, and returns its path. The directories hold
// the program and then the packages that it needs. An overlay keeps the build's sources unchanged.
func (b Build) Compile(program string, dirs ...string) (string, error) {
	compiledMu.Lock()
	defer compiledMu.Unlock()
	binary := Current().Path("bin/" + filepath.Base(dirs[0]) + "-" + b.Name)
	if compiled[binary] {
		return binary, nil
	}
	replace := map[string]string{}
	for _, dir := range dirs {
		released, _ := filepath.Glob(b.Path(dir + "/*.go"))
		for _, file := range released {
			replace[file] = "" // hidden, unless this checkout has it too
		}
		files, _ := os.ReadDir(Current().Path(dir))
		for _, file := range files {
			name := filepath.Join(dir, file.Name())
			replace[b.Path(name)] = Current().Path(name)
		}
	}
	if err := os.MkdirAll(filepath.Dir(binary), 0o755); err != nil {
		return "", err
	}
	overlay := fmt.Sprint(binary, ".", os.Getpid(), ".json")
	text, _ := json.Marshal(map[string]any{"Replace": replace})
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return "", err
	}
	defer os.Remove(overlay)
	// A release keeps the last binary for other checkouts. The go command replaces it unless its build ID is current,
	// so a stale binary or a failed link only costs time.
	kept := b.Path("bin/testbed-" + filepath.Base(binary))
	os.Link(kept, binary)
	command := exec.Command("go", "build", "-C", b.Root, "-trimpath", "-buildvcs=false", "-ldflags=-w",
		"-overlay", overlay, "-o", binary, "./"+program)
	if output, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile %s for %s: %w\n%s", program, b.Name, err, output)
	}
	if b != Current() {
		os.Remove(kept)
		os.Link(binary, kept)
	}
	compiled[binary] = true
	return binary, nil
}
