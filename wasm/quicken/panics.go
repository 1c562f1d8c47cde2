package quicken

import "github.com/hyroute/hyroute/wasm/format"

// skipResumeChecks says that a call in the midst of a part never comes back. There are two: of sigpanic, where a pointer is nil, and of morestack,
// where the stack is too small. They always end in another goroutine's turn, or in this one's anew. The compiler asks all the same whether it is
// so, and to an engine the function goes on behind them: what it knew of the memory and the stack before, it has to look up again.
func (f *function) skipResumeChecks() {
	out := make([]format.Instruction, 0, len(f.list))
	var open []byte // what each block is that is open
	for i, x := range f.list {
		switch x.Op {
		case format.OpBlock, format.OpLoop, format.OpIf:
			open = append(open, x.Op)
		case format.OpEnd:
			open = open[:max(len(open)-1, 0)]
		case format.OpBrIf:
			if len(open) > 0 && open[len(open)-1] == format.OpIf && f.at(i+1).Op == format.OpEnd && f.at(i-1).Is(format.OpLocalSet, stackPointer) &&
				f.at(i-2).Is(format.OpGlobalGet, 0) && f.at(i-3).Op == format.OpCall {
				x = format.Instruct(format.OpBr, uint64(x.Value))
				out = out[:len(out)-2]
			}
		}
		out = append(out, x)
	}
	f.list = out
}
