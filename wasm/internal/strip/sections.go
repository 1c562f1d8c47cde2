package strip

import (
	"encoding/binary"
	"errors"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// module is a parsed WebAssembly module. image is its initial memory, built from the data segments.
type module struct {
	sections []format.Section
	image    []byte
}

const (
	// maxImage limits the size of the image. No real module comes near it, so a larger offset is an error.
	maxImage = 64 << 20
	// gap is the number of consecutive zeros that ends a data segment; memory outside the segments is zero anyway. The
	// linker ends a segment after 8 zeros, and the many segment headers inside tables then cost 40 KB after brotli
	// compression. A larger gap than this saves nothing more.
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

// section returns the section with the given ID, or nil.
func (m *module) section(id byte) *format.Section {
	for i := range m.sections {
		if m.sections[i].ID == id {
			return &m.sections[i]
		}
	}
	return nil
}

// loadSegments copies the data segments into the image.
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

// bytes returns the encoded module.
func (m *module) bytes() []byte {
	m.section(format.DataSection).Body = m.segments()
	return format.Join(m.sections)
}

// segments returns the data section for the image.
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
