package format

import (
	"bytes"
	"encoding/binary"
)

// Head is the magic number and version at the start of every module.
const Head = "\x00asm\x01\x00\x00\x00"

// Section IDs.
const (
	CustomSection   = 0
	TypeSection     = 1
	ImportSection   = 2
	FunctionSection = 3
	MemorySection   = 5
	GlobalSection   = 6
	ExportSection   = 7
	ElementSection  = 9
	CodeSection     = 10
	DataSection     = 11
)

// Section is one section of a module, with its contents unparsed.
type Section struct {
	ID   byte
	Body []byte
}

// Split returns the sections of a module. ok is false if the module has a wrong header or is truncated.
func Split(module []byte) (sections []Section, ok bool) {
	rest, ok := bytes.CutPrefix(module, []byte(Head))
	for r := (Reader{Rest: rest}); ok && len(r.Rest) > 0; ok = !r.Failed {
		sections = append(sections, Section{r.Byte(), r.Take(r.Number())})
	}
	return sections, ok
}

// Join assembles a module from sections.
func Join(sections []Section) []byte {
	module := []byte(Head)
	for _, s := range sections {
		module = AppendSized(append(module, s.ID), s.Body)
	}
	return module
}

// AppendSized appends the length of a, followed by a.
func AppendSized(b, a []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(a))), a...)
}

// AppendSigned appends v as signed LEB128. For unsigned LEB128, use binary.AppendUvarint.
func AppendSigned(b []byte, v int64) []byte {
	for {
		c := byte(v & 0x7f)
		v >>= 7
		if v == 0 && c&0x40 == 0 || v == -1 && c&0x40 != 0 {
			return append(b, c)
		}
		b = append(b, c|0x80)
	}
}

// Reader consumes values from the start of Rest. A truncated or invalid value sets Failed, and all later reads return
// zero.
type Reader struct {
	Rest   []byte
	Failed bool
}

func (r *Reader) fail() {
	r.Rest = nil
	r.Failed = true
}

// Take returns the next n bytes, without copying them.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.fail()
		return nil
	}
	taken := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return taken
}

// Byte returns the next byte.
func (r *Reader) Byte() byte {
	b := r.Take(1)
	if len(b) > 0 {
		return b[0]
	}
	return 0
}

// Number returns the next unsigned LEB128 number.
func (r *Reader) Number() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Signed returns the next signed LEB128 number.
func (r *Reader) Signed() int64 {
	v := int64(0)
	for shift := 0; shift < 70; shift += 7 {
		c := r.Byte()
		v |= int64(c&0x7f) << shift
		if c < 0x80 {
			if c&0x40 != 0 && shift < 57 {
				v |= -1 << (shift + 7)
			}
			return v
		}
	}
	r.fail()
	return 0
}
