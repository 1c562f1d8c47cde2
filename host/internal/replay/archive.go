package replay

import (
	"compress/gzip"
	"context"
	"embed"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/hyroute/hyroute/runtime/snapshot"
)

// cores holds the hyroute.wasm of each release. The files are committed so that a plain `go install` includes them;
// cores/README.md says how to reproduce them.
//
//go:embed cores/*.wasm.gz
var cores embed.FS

const firstRelease = "0.1.0"

// releaseOfFormat maps the format version of a snapshot to the release that writes it.
var releaseOfFormat = map[uint64]string{
	7: "0.1.0", 10: "0.2.0", 11: "0.3.0", 12: "0.4.0", 14: "0.5.0", 15: "0.6.0", 16: "0.7.0", 17: "0.8.0",
	18: "0.9.0",
}

// likelyWriters lists the releases that may have written a snapshot's journal. The snapshot's own comes first, because
// each attempt compiles a core for seconds. A later release may have appended to the journal, so the others follow.
func likelyWriters(state []byte) []string {
	var format uint64
	snapshot.Reader(state).Version(&format)
	writer, known := releaseOfFormat[format]
	if !known {
		return releases()
	}
	others := slices.DeleteFunc(releases(), func(release string) bool { return release == writer })
	return append([]string{writer}, others...)
}

// releases lists the archived versions in reverse name order, so that the newest is usually first.
func releases() []string {
	files, _ := cores.ReadDir("cores") // embedded, so it cannot fail
	var versions []string
	for _, file := range slices.Backward(files) {
		versions = append(versions, strings.TrimSuffix(file.Name(), ".wasm.gz"))
	}
	return versions
}

// archived is a running core of an earlier release. Unlike package machine it uses only the text ABI, accepts any ABI
// version, and frees its compiled code on close.
type archived struct {
	runtime wazero.Runtime
	module  api.Module
	exports map[string]api.Function
}

// runtimeConfig is a variable so that tests can compile each core only once.
var runtimeConfig = wazero.NewRuntimeConfig

func startArchived(release string) (*archived, error) {
	wasm, err := readArchived(release)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	a := &archived{runtime: wazero.NewRuntimeWithConfig(ctx, runtimeConfig()), exports: map[string]api.Function{}}
	if _, err = wasi_snapshot_preview1.Instantiate(ctx, a.runtime); err == nil {
		config := wazero.NewModuleConfig().WithStartFunctions("_initialize").WithSysNanotime().WithSysWalltime()
		a.module, err = a.runtime.InstantiateWithConfig(ctx, wasm, config)
	}
	if err != nil {
		a.close()
		return nil, err
	}
	for name := range a.module.ExportedFunctionDefinitions() {
		a.exports[name] = a.module.ExportedFunction(name)
	}
	return a, nil
}

func readArchived(release string) ([]byte, error) {
	file, err := cores.Open("cores/" + release + ".wasm.gz")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	wasm, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(wasm)
}

func (a *archived) close() { a.runtime.Close(context.Background()) }

// call passes input to an export and returns its output, which is valid until the next call.
func (a *archived) call(name string, input []byte) ([]byte, error) {
	at, err := a.invoke("input", len(input))
	if err != nil {
		return nil, err
	}
	written := false
	if at != 0 {
		written = a.module.Memory().Write(uint32(at), input)
	}
	if !written {
		return nil, fmt.Errorf("%s: input of %d bytes is too large", name, len(input))
	}
	size, err := a.invoke(name, len(input))
	if err != nil {
		return nil, err
	}
	if at, err = a.invoke("output", 0); err != nil {
		return nil, err
	}
	output, ok := a.module.Memory().Read(uint32(at), uint32(max(size, -size)))
	if !ok || size < 0 {
		return nil, fmt.Errorf("%s failed: %s", name, output)
	}
	return output, nil
}

func (a *archived) invoke(name string, argument int) (int32, error) {
	stack := []uint64{uint64(argument)}
	err := a.exports[name].CallWithStack(context.Background(), stack)
	return api.DecodeI32(stack[0]), err
}
