package quicken

import "github.com/hyroute/hyroute/wasm/format"

// maxPiece is how many bytes are moved in place, at most.
const maxPiece = 128

// inlineSmallCopies moves what is small in place. The compiler leaves what is larger than two or four words to memory.copy and
// memory.fill. Engines make that a call out of the module, which takes longer than the words; wazero's fill is even a
// call for each time that the length doubles.
//
// No copy of a size that the compiler knows overlaps what is copied, unless it is the same: it gives others to memmove.
func (f *function) inlineSmallCopies() {
	to := f.locals
	from := f.locals + 1
	moved := false
	out := make([]format.Instruction, 0, len(f.list))
	for i, x := range f.list {
		size := f.at(i - 1)
		fill := x.Is(format.OpPrefix, format.MemoryFill)
		if !fill && !x.Is(format.OpPrefix, format.MemoryCopy) || size.Op != format.OpI32Const || size.Value < 8 || size.Value > maxPiece || fill && !f.at(i-2).Is(format.OpI32Const, 0) {
			out = append(out, x)
			continue
		}
		moved = true
		if fill {
			out = append(out[:len(out)-2], format.Instruct(format.OpLocalSet, to))
		} else {
			out = append(out[:len(out)-1], format.Instruct(format.OpLocalSet, from), format.Instruct(format.OpLocalSet, to))
		}
		// The last word comes first: an engine that has seen that it lies in the memory knows it of the others.
		for at := uint64(size.Value) - 8; ; at = (at - 1) &^ 7 {
			out = append(out, format.Instruct(format.OpLocalGet, to))
			if fill {
				out = append(out, format.Constant(format.OpI64Const, 0))
			} else {
				out = append(out, format.Instruct(format.OpLocalGet, from), format.Instruct(format.OpI64Load, 0, at))
			}
			out = append(out, format.Instruct(format.OpI64Store, 0, at))
			if at == 0 {
				break
			}
		}
	}
	if moved {
		f.addLocals(2)
	}
	f.list = out
}
