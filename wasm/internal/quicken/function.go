package quicken

import (
	"encoding/binary"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// stackPointer is the index of the local that caches Go's stack pointer, global 0, while a function runs.
const stackPointer = 1

// function is the body of one function of the module.
type function struct {
	head []byte // the declarations of its locals, encoded
	list []format.Instruction
}

func readFunction(b []byte) (*function, error) {
	r := &format.Reader{Rest: b}
	for n := r.Number(); n > 0 && !r.Failed; n-- {
		r.Number() // count
		r.Byte()   // type
	}
	if r.Failed {
		return nil, format.ErrCut
	}
	f := &function{head: b[:len(b)-len(r.Rest)]}
	var err error
	f.list, err = format.Instructions(r)
	return f, err
}

// at returns instruction i, or an invalid instruction that matches nothing if i is out of range.
func (f *function) at(i int) *format.Instruction {
	if i < 0 || i >= len(f.list) {
		return &format.Instruction{Op: 0xff}
	}
	return &f.list[i]
}

func (f *function) append(b []byte) []byte {
	size := len(f.head)
	for i := range f.list {
		size += len(f.list[i].Bytes)
	}
	b = binary.AppendUvarint(b, uint64(size))
	b = append(b, f.head...)
	for i := range f.list {
		b = append(b, f.list[i].Bytes...)
	}
	return b
}
