package strip

import (
	"encoding/binary"
	"errors"

	"github.com/tetratelabs/wazero/api"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// contents holds a module's imports, exports, globals and function bodies. Imported functions have the lowest indexes.
type contents struct {
	imports  int
	imported map[string]uint64
	exported map[string]uint64
	globals  []api.ValueType
	bodies   [][]byte
}

var errContents = errors.New("a section is not as a Go linker makes it")

func (m *module) contents() (*contents, error) {
	c := &contents{imported: map[string]uint64{}, exported: map[string]uint64{}}
	for _, part := range []struct {
		id   byte
		read func(r *format.Reader, i uint64) bool
	}{
		{format.ImportSection, c.addImport}, {format.GlobalSection, c.addGlobal}, {format.ExportSection, c.addExport}, {format.CodeSection, c.addBody},
	} {
		s := m.section(part.id)
		if s == nil {
			return nil, errContents
		}
		r := format.Reader{Rest: s.Body}
		for i, count := uint64(0), r.Number(); i < count; i++ {
			if !part.read(&r, i) || r.Failed {
				return nil, errContents
			}
		}
	}
	if m.section(format.MemorySection) == nil {
		return nil, errContents
	}
	return c, nil
}

func (c *contents) addImport(r *format.Reader, i uint64) bool {
	r.Take(r.Number()) // the name of its module
	name := string(r.Take(r.Number()))
	kind := r.Byte()
	r.Number() // type
	c.imports++
	c.imported[name] = i
	return kind == api.ExternTypeFunc
}

func (c *contents) addGlobal(r *format.Reader, _ uint64) bool {
	kind := r.Byte()
	mutable := r.Byte()
	instruction := r.Byte()
	r.Signed()
	c.globals = append(c.globals, kind)
	return mutable == 1 && (instruction == format.OpI32Const || instruction == format.OpI64Const) && r.Byte() == format.OpEnd
}

func (c *contents) addExport(r *format.Reader, _ uint64) bool {
	name := string(r.Take(r.Number()))
	kind := r.Byte()
	index := r.Number()
	if kind == api.ExternTypeFunc {
		c.exported[name] = index
	}
	return true
}

func (c *contents) addBody(r *format.Reader, _ uint64) bool {
	c.bodies = append(c.bodies, r.Take(r.Number()))
	return true
}

// code returns the code section for the bodies.
func (c *contents) code() []byte {
	out := binary.AppendUvarint(nil, uint64(len(c.bodies)))
	for _, b := range c.bodies {
		out = format.AppendSized(out, b)
	}
	return out
}
