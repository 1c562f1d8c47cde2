package module

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/wasm/internal/quicken"
	"github.com/hyroute/hyroute/wasm/internal/strip"
)

// Core is the main package of hyroute.wasm.
const Core = "github.com/hyroute/hyroute/wasm"

// small lists the packages that are compiled without inlining, to shrink the module. They are not on the hot path.
var small = []string{"policy", "jsontext", "snapshot"}

// Build compiles and optimizes the module from the current sources, with the given build tags. The working directory
// must be inside hyroute's Go module. worse is a warning that the module works but is larger or slower than usual,
// because package strip or quicken does not support this Go version. err includes the compiler's output.
func Build(tags ...string) (wasm []byte, worse, err error) {
	if wasm, err = Compile(Core, tags...); err != nil {
		return nil, nil, err
	}
	wasm, worse = Optimize(wasm)
	return wasm, worse, nil
}

// Compile builds a main package with the flags of hyroute.wasm, and leaves it unprocessed.
func Compile(program string, tags ...string) ([]byte, error) {
	flags := []string{"-buildmode=c-shared", "-tags=" + strings.Join(tags, ",")}
	for _, name := range small {
		flags = append(flags, "-gcflags=github.com/hyroute/hyroute/runtime/"+name+"=-l")
	}
	return Link(program, flags...)
}

// Optimize makes a module smaller and faster. The result always runs; worse names the steps that had to be skipped.
func Optimize(wasm []byte) (optimized []byte, worse error) {
	if err := strip.CheckVersion(wasm); err != nil {
		return wasm, err
	}
	// strip.Start replaces the compiler's start-up code, so it must follow the steps that expect compiler output.
	for _, better := range []func([]byte) ([]byte, error){strip.Lines, quicken.Code, strip.Start} {
		if changed, err := better(wasm); err != nil {
			worse = errors.Join(worse, err)
		} else {
			wasm = changed
		}
	}
	return wasm, worse
}

// Link builds a program for WASI and returns the linker's output unchanged.
func Link(program string, flags ...string) ([]byte, error) {
	folder, err := os.MkdirTemp("", "hyroute-module-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	out := filepath.Join(folder, "module.wasm")
	// Without the commit's hash and time, the same sources give the same bytes, so browsers keep their cached copy.
	build := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", out}
	command := exec.Command("go", append(append(build, flags...), program)...)
	command.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0")
	if text, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("module: %s: %w\n%s", program, err, text)
	}
	return os.ReadFile(out)
}
