package format

import (
	"encoding/binary"
	"errors"
)

// Opcodes, named as in the WebAssembly specification.
const (
	OpUnreachable  = 0x00
	OpNop          = 0x01
	OpBlock        = 0x02
	OpLoop         = 0x03
	OpIf           = 0x04
	OpEnd          = 0x0b
	OpBr           = 0x0c
	OpBrIf         = 0x0d
	OpBrTable      = 0x0e
	OpReturn       = 0x0f
	OpCall         = 0x10
	OpCallIndirect = 0x11
	OpLocalGet     = 0x20
	OpLocalSet     = 0x21
	OpLocalTee     = 0x22
	OpGlobalGet    = 0x23
	OpGlobalSet    = 0x24
	OpI64Load      = 0x29
	OpI32Store     = 0x36
	OpI64Store     = 0x37
	OpI32Const     = 0x41
	OpI64Const     = 0x42
	OpI32Eqz       = 0x45
	OpI32Ne        = 0x47
	OpI32Add       = 0x6a
	OpI32ShrU      = 0x76
	OpPrefix       = 0xfc // introduces an extended opcode

	// Extended opcodes, which follow OpPrefix.
	MemoryCopy = 10
	MemoryFill = 11

	// NoValue is the block type of a block without a result.
	NoValue = 0x40
)

var (
	// ErrCut means that a function body is truncated.
	ErrCut     = errors.New("it is cut off")
	errUnknown = errors.New("an instruction that Go's compiler does not use")
)

// Instruction is one instruction of a function body.
type Instruction struct {
	Op    byte
	Value int64  // the immediate: an index, constant, branch depth, block type or extended opcode; otherwise unused
	Bytes []byte // the whole encoded instruction
}

// Is reports whether x has the given opcode and immediate.
func (x *Instruction) Is(op byte, value int64) bool { return x.Op == op && x.Value == value }

// Instruct returns an instruction with unsigned immediates.
func Instruct(op byte, numbers ...uint64) Instruction {
	x := Instruction{Op: op, Bytes: []byte{op}}
	for i, n := range numbers {
		if i == 0 {
			x.Value = int64(n)
		}
		x.Bytes = binary.AppendUvarint(x.Bytes, n)
	}
	return x
}

// Constant returns an instruction that pushes n. op must be OpI32Const or OpI64Const.
func Constant(op byte, n uint64) Instruction {
	return Instruction{op, int64(n), AppendSigned([]byte{op}, int64(n))}
}

// Instructions reads all instructions of r.
func Instructions(r *Reader) ([]Instruction, error) {
	list := make([]Instruction, 0, len(r.Rest)/2)
	for len(r.Rest) > 0 {
		from := r.Rest
		x := Instruction{Op: r.Byte()}
		if err := x.read(r); err != nil {
			return nil, err
		}
		x.Bytes = from[:len(from)-len(r.Rest)]
		list = append(list, x)
	}
	if r.Failed {
		return nil, ErrCut
	}
	return list, nil
}

// read reads the immediates that follow the opcode.
func (x *Instruction) read(r *Reader) error {
	switch op := x.Op; {
	case OpBlock <= op && op <= OpIf:
		x.Value = int64(r.Byte())
		if x.Value < NoValue || x.Value > 0x7f {
			return errUnknown
		}
	case op == OpI32Const, op == OpI64Const:
		x.Value = r.Signed()
	case op == OpBr, op == OpBrIf, op == OpCall, OpLocalGet <= op && op <= OpGlobalSet:
		x.Value = int64(r.Number())
	case op == OpBrTable:
		for n := r.Number(); n > 0 && !r.Failed; n-- {
			r.Number()
		}
		r.Number()
	case op == OpCallIndirect, 0x28 <= op && op <= 0x3e: // loads and stores
		r.Number()
		r.Number()
	case op == 0x3f, op == 0x40: // memory.size and memory.grow
		r.Byte()
	case op == 0x43: // f32.const
		r.Take(4)
	case op == 0x44: // f64.const
		r.Take(8)
	case op == OpPrefix:
		x.Value = int64(r.Number())
		switch {
		case x.Value <= 7: // conversions
		case x.Value == MemoryCopy:
			r.Take(2)
		case x.Value == MemoryFill:
			r.Take(1)
		default:
			return errUnknown
		}
	case op <= 1, op == 5, op == OpEnd, op == OpReturn, op == 0x1a, op == 0x1b, 0x45 <= op && op <= 0xc4:
		// These instructions have no immediates.
	default:
		return errUnknown
	}
	return nil
}
