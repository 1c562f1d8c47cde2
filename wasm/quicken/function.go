package quicken

import (
	"encoding/binary"

	"github.com/hyroute/hyroute/wasm/format"
)

// function is the body of one function of the module.
type function struct {
	locals uint64 // number of locals, including the parameters
	groups uint64 // number of declarations of locals; each is a count and a type
	head   []byte // those declarations, encoded
	list   []format.Instruction
}

func readFunction(b []byte, parameters uint64) (*function, error) {
	r := &format.Reader{Rest: b}
	f := &function{locals: parameters, groups: r.Number()}
	from := r.Rest
	for n := f.groups; n > 0 && !r.Failed; n-- {
		f.locals += r.Number()
		r.Byte()
	}
	if r.Failed {
		return nil, format.ErrCut
	}
	size := len(from) - len(r.Rest)
	f.head = from[:size:size]
	var err error
	f.list, err = format.Instructions(r)
	return f, err
}

// addLocals declares n more locals of type i32.
func (f *function) addLocals(n uint64) {
	const i32 = 0x7f
	f.head = append(binary.AppendUvarint(f.head, n), i32)
	f.groups++
	f.locals += n
}

// at returns instruction i, or an invalid instruction that matches nothing if i is out of range.
func (f *function) at(i int) *format.Instruction {
	if i < 0 || i >= len(f.list) {
		return &format.Instruction{Op: 0xff}
	}
	return &f.list[i]
}

func (f *function) append(b []byte) []byte {
	size := len(binary.AppendUvarint(nil, f.groups)) + len(f.head)
	for i := range f.list {
		size += len(f.list[i].Bytes)
	}
	b = binary.AppendUvarint(b, uint64(size))
	b = append(binary.AppendUvarint(b, f.groups), f.head...)
	for i := range f.list {
		b = append(b, f.list[i].Bytes...)
	}
	return b
}
