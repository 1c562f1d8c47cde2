package quicken

import "github.com/hyroute/hyroute/wasm/internal/format"

// skipResumeChecks makes the branch after a call of sigpanic (for a nil pointer) or morestack (for a full stack)
// unconditional. These are the only calls in the middle of a part, and they never return normally: they switch
// goroutines, or restart this one. The compiler still tests their result. An engine then assumes that the function
// continues, and must reload what it knew about the memory and the stack.
func (f *function) skipResumeChecks() {
	out := make([]format.Instruction, 0, len(f.list))
	var open []byte // opcodes of the open blocks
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
