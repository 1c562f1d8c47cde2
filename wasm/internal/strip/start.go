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

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// memoryLimit is the GOMEMLIMIT of the module: the heap size from which Go's collector works harder. It is well below
// the memory that any host grants. The runtime reads it only at start-up.
const memoryLimit = "256MiB"

// Start returns module with Go's runtime already initialized. It calls _initialize once, and makes the resulting memory
// the module's data. An engine that compiles each function on first use then has hundreds fewer to compile before the
// first message. The new _initialize only reseeds the random generators and rebuilds the bucket table (lookup.go).
//
// The module must be a WASI reactor from Go's linker. Start runs the result once as a check.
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
	m.section(format.CodeSection).Body = c.code()
	out := m.bytes()
	return out, run(out, func(api.Module) error { return nil })
}

// run instantiates and initializes a module, and passes it to look.
func run(file []byte, look func(api.Module) error) error {
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigInterpreter())
	defer runtime.Close(ctx)
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, runtime); err != nil {
		return err
	}
	// The clocks must be earlier than those of any host, but not 0. The random source is fixed, so that equal sources
	// give equal modules.
	config := wazero.NewModuleConfig().WithName("").WithStartFunctions("_initialize").WithEnv("GOMEMLIMIT", memoryLimit).
		WithNanotime(func() int64 { return 1 }, 1).WithWalltime(func() (int64, int32) { return 0, 1 }, 1).
		WithRandSource(rand.NewChaCha8([32]byte([]byte("the start of hyroute.wasm in Go."))))
	running, err := runtime.InstantiateWithConfig(ctx, file, config)
	if err != nil {
		return err
	}
	return look(running)
}

// captureStart initializes the module, and stores the resulting memory and globals in m.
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

// withExportedGlobals returns the encoded module with all its globals exported, so that they can be read.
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
