package quicken

import "github.com/hyroute/hyroute/wasm/format"

import "math"

// stackPointer is the index of the local that caches Go's stack pointer, global 0, while a function runs.
const stackPointer = 1

// shortenReturns pops the stack in one addition before a return. The compiler pops twice, for the frame and for the
// return address, and also updates a local that is not read again.
func (f *function) shortenReturns() {
	out := make([]format.Instruction, 0, len(f.list))
	for i := 0; i < len(f.list); i++ {
		size, n := f.pop(i)
		if more, m := f.pop(i + n); n > 0 && m > 0 && size+more <= math.MaxInt32 {
			size += more
			n += m
		}
		if n == 0 || f.at(i+n).Op != format.OpI32Const || f.at(i+n+1).Op != format.OpReturn {
			out = append(out, f.list[i])
			continue
		}
		out = append(out, format.Instruct(format.OpLocalGet, stackPointer), format.Constant(format.OpI32Const, uint64(size)), format.Instruct(format.OpI32Add), format.Instruct(format.OpGlobalSet, 0))
		i += n - 1
	}
	f.list = out
}

// pop recognizes a stack pop that starts at index i. It returns the bytes popped and the number of instructions, or
// zeros if the instructions do something else.
func (f *function) pop(i int) (size int64, n int) {
	by := f.at(i + 1)
	if !f.at(i).Is(format.OpLocalGet, stackPointer) || by.Op != format.OpI32Const || by.Value < 0 || f.at(i+2).Op != format.OpI32Add ||
		!f.at(i+3).Is(format.OpLocalTee, stackPointer) || !f.at(i+4).Is(format.OpGlobalSet, 0) {
		return 0, 0
	}
	return by.Value, 5
}
