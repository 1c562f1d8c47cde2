package strip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/hyroute/hyroute/wasm/format"
)

// memoryLimit is from where on Go's collector works harder, well below what any body grants. The runtime reads it when it starts.
const memoryLimit = "256MiB"

// Start gives module with the start of Go's runtime behind it: its _initialize is called here, once, and what that left in memory is the data
// of the module. An engine that compiles a function when it first runs has hundreds less to compile before the first message. The new
// _initialize draws anew what the runtime has of chance, and makes the table that need not be in a file.
//
// The module has to be a reactor made by a Go linker. What Start gives was started once; an error says what is not as it should be.
func Start(module []byte) ([]byte, error) {
	out, err := start(module)
	if err != nil {
		return nil, fmt.Errorf("strip: start: %w", err)
	}
	return out, nil
}

func start(file []byte) ([]byte, error) {
	m, err := read(file)
	if err != nil {
		return nil, err
	}
	c, err := m.contents()
	if err != nil {
		return nil, err
	}
	entry, ok := c.exported["_initialize"]
	random, hasRandom := c.imported["random_get"]
	if !ok || !hasRandom || entry < uint64(c.imports) {
		return nil, errors.New("the module has no _initialize, or no chance")
	}
	if err := m.captureStart(c); err != nil {
		return nil, err
	}
	t, err := find(m.image)
	if err != nil {
		return nil, err
	}
	lookup, err := lookupTableCode(m.image, t.count)
	if err != nil {
		return nil, err
	}
	reseed, err := reseedCode(m.image, random)
	if err != nil {
		return nil, err
	}
	c.bodies[entry-uint64(c.imports)] = slices.Concat([]byte{1, 2, api.ValueTypeI32}, lookup, reseed, []byte{format.OpEnd})
	if err := m.dropUnused(c, t); err != nil {
		return nil, err
	}
	m.section(format.CodeSection).Body = c.code()
	out := m.bytes()
	return out, run(out, func(api.Module) error { return nil })
}

// run starts a module and looks at it.
func run(file []byte, look func(api.Module) error) error {
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigInterpreter())
	defer runtime.Close(ctx)
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, runtime); err != nil {
		return err
	}
	// Its clocks are behind those of any body, and must not stand at 0. Chance is the same in each build, so that equal sources give equal modules.
	config := wazero.NewModuleConfig().WithName("").WithStartFunctions("_initialize").WithEnv("GOMEMLIMIT", memoryLimit).
		WithNanotime(func() int64 { return 1 }, 1).WithWalltime(func() (int64, int32) { return 0, 1 }, 1).
		WithRandSource(rand.NewChaCha8([32]byte([]byte("the start of hyroute.wasm in Go."))))
	running, err := runtime.InstantiateWithConfig(ctx, file, config)
	if err != nil {
		return err
	}
	return look(running)
}

// captureStart starts the module, and takes over its memory and its globals.
func (m *module) captureStart(c *contents) error {
	return run(m.withExportedGlobals(c), func(running api.Module) error {
		memory := running.Memory()
		image, ok := memory.Read(0, memory.Size())
		if !ok || len(image) > maxImage {
			return errors.New("the module has no memory, or too much")
		}
		m.image = bytes.Clone(image)
		m.section(format.MemorySection).Body = binary.AppendUvarint([]byte{1, 0}, uint64(len(image)>>16))
		globals := binary.AppendUvarint(nil, uint64(len(c.globals)))
		for i, kind := range c.globals {
			value := running.ExportedGlobal(globalName(i)).Get()
			globals = append(globals, kind, 1)
			if kind == api.ValueTypeI32 {
				globals = format.AppendSigned(append(globals, format.OpI32Const), int64(api.DecodeI32(value)))
			} else {
				globals = format.AppendSigned(append(globals, format.OpI64Const), int64(value))
			}
			globals = append(globals, format.OpEnd)
		}
		m.section(format.GlobalSection).Body = globals
		return nil
	})
}

// withExportedGlobals is the module with all its globals among its exports, so that they can be read.
func (m *module) withExportedGlobals(c *contents) []byte {
	exports := m.section(format.ExportSection)
	closed := exports.Body
	defer func() { exports.Body = closed }()
	r := format.Reader{Rest: closed}
	exports.Body = binary.AppendUvarint(nil, r.Number()+uint64(len(c.globals)))
	exports.Body = append(exports.Body, r.Rest...)
	for i := range c.globals {
		exports.Body = format.AppendSized(exports.Body, []byte(globalName(i)))
		exports.Body = binary.AppendUvarint(append(exports.Body, api.ExternTypeGlobal), uint64(i))
	}
	return m.bytes()
}

func globalName(i int) string { return fmt.Sprintf("global %d", i) }
