package strip

import (
	"encoding/binary"
	"errors"

	"github.com/hyroute/hyroute/wasm/format"
)

// module is a WebAssembly module taken apart, with its data laid out as they will lie in memory.
type module struct {
	sections []format.Section
	image    []byte
}

const (
	// maxImage is more than any module here has; an offset beyond it is a mistake.
	maxImage = 64 << 20
	// gap is the run of zeros that ends a segment, for memory is zero where nothing is put. The linker ends one at the first 8:
	// the heads of many segments in the midst of tables break what a compressor sees in them (40 KB in brotli). A larger gap
	// than this saves nothing more.
	gap = 512
)

var errModule = errors.New("not a module, or one with passive data")

func read(b []byte) (*module, error) {
	sections, ok := format.Split(b)
	if !ok {
		return nil, errModule
	}
	m := &module{sections: sections}
	data := m.section(format.DataSection)
	if data == nil {
		return nil, errors.New("the module has no data")
	}
	if err := m.loadSegments(format.Reader{Rest: data.Body}); err != nil {
		return nil, err
	}
	return m, CheckVersion(b)
}

// section is the one of that kind, nil if there is none.
func (m *module) section(id byte) *format.Section {
	for i := range m.sections {
		if m.sections[i].ID == id {
			return &m.sections[i]
		}
	}
	return nil
}

// loadSegments puts all segments where they belong.
func (m *module) loadSegments(r format.Reader) error {
	for left := r.Number(); left > 0 && !r.Failed; left-- {
		kind := r.Byte()
		instruction := r.Byte()
		offset := r.Signed()
		end := r.Byte()
		data := r.Take(r.Number())
		if r.Failed || kind != 0 || instruction != format.OpI32Const || end != format.OpEnd || offset < 0 || offset+int64(len(data)) > maxImage {
			return errModule
		}
		if grown := int(offset) + len(data) - len(m.image); grown > 0 {
			m.image = append(m.image, make([]byte, grown)...)
		}
		copy(m.image[offset:], data)
	}
	if r.Failed || len(r.Rest) > 0 {
		return errModule
	}
	return nil
}

// bytes is the module as a file.
func (m *module) bytes() []byte {
	m.section(format.DataSection).Body = m.segments()
	return format.Join(m.sections)
}

// segments is the section that makes the image.
func (m *module) segments() []byte {
	var segments []byte
	count := 0
	for at := 0; at < len(m.image); {
		if m.image[at] == 0 {
			at++
			continue
		}
		end := at + 1
		for i := end; i < len(m.image) && i-end < gap; i++ {
			if m.image[i] != 0 {
				end = i + 1
			}
		}
		segments = format.AppendSigned(append(segments, 0, format.OpI32Const), int64(at))
		segments = format.AppendSized(append(segments, format.OpEnd), m.image[at:end])
		count++
		at = end
	}
	return append(binary.AppendUvarint(nil, uint64(count)), segments...)
}
