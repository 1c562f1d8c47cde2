package quicken

import "github.com/hyroute/hyroute/wasm/format"

// maxPiece is the largest copy or fill, in bytes, that is inlined.
const maxPiece = 128

// inlineSmallCopies replaces each small memory.copy, and each small memory.fill with zeros, by loads and stores. The
// compiler uses those instructions for anything above two or four words. Engines implement them as a call out of the
// module, which is slower than moving the words; wazero's fill even makes one call for each doubling of the length.
//
// The order of the words does not matter. The source and destination of a copy of constant size are either disjoint or
// identical, because the compiler calls memmove for all other copies.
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
		// The last word comes first, so that its bounds check lets an engine omit those of the other words.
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
