package quicken

import (
	"errors"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

var errTable = errors.New("its table of jumps is not as Go's compiler makes it")

// target is the index of the local in which a jump stores its destination. That local is the function's parameter.
const target = 0

// straighten replaces the function's forward jumps with direct branches.
//
// WebAssembly has no goto, so Go's compiler puts a jump table at the start of each function. A jump stores the number
// of its target and branches back to that table. A suspended goroutine resumes through the table too. An engine
// therefore sees each `if` as an iteration of one large loop, and cannot optimize across it. Most jumps go forward, and
// WebAssembly can express those as branches. The table keeps only the targets of backward jumps, and the points at
// which a goroutine may resume.
func (f *function) straighten() error {
	t := &tabled{function: f, loop: -1, jumps: map[int]jump{}}
	for i := range f.list {
		if f.list[i].Op == format.OpBrTable {
			t.table = i
			if !t.findBlocks() || !t.findParts() {
				return errTable
			}
			f.list = t.write()
			return nil
		}
	}
	return nil
}

// tabled is a function that begins with a jump table. Its code is a sequence of parts. Each part follows the end of a
// block, so a branch out of that block enters the part:
//
//	loop block block ... local.get target, br_table, end, part 0, end, part 1, ... end, unreachable
//
// The loop exists only if the function has jumps. One more block may enclose it; the code branches out of that block
// when the goroutine is suspended during a call.
type tabled struct {
	*function
	table        int   // index in list of the br_table
	first        int   // index of the outermost block before the table
	loop         int   // index of the loop; -1 if there is none
	last         int   // index of the unreachable after the last part
	partByTarget []int // the table's entries; the last is the default
	parts        []part
	jumps        map[int]jump // forward jumps, by the index of their first instruction
	back         bool         // the function has a backward jump
}

// part is a stretch of code that the jump table can enter.
type part struct {
	begun   bool // findParts has passed the start of the part
	entered bool // the table must still lead here, for a backward jump or a resuming goroutine
	reached bool // a forward jump leads here
}

// jump is a forward jump as the compiler emits it: a constant, a local.set of target, and a branch to the loop. A
// conditional jump has an `if` around them.
type jump struct {
	part        int
	conditional bool
}

// findBlocks finds the blocks before the table. It reports false if they differ from what the compiler emits.
func (t *tabled) findBlocks() bool {
	r := &format.Reader{Rest: t.list[t.table].Bytes[1:]}
	most := 0
	for n := r.Number() + 1; n > 0; n-- {
		part := int(min(r.Number(), uint64(t.table)))
		t.partByTarget = append(t.partByTarget, part)
		most = max(most, part)
	}
	t.first = t.blockOf(most)
	if t.first < 0 || !t.at(t.table-1).Is(format.OpLocalGet, target) {
		return false
	}
	for _, x := range t.list[t.first : t.table-1] {
		if !x.Is(format.OpBlock, format.NoValue) {
			return false
		}
	}
	t.parts = make([]part, most+1)
	if t.at(t.first-1).Is(format.OpLoop, format.NoValue) {
		t.loop = t.first - 1
	}
	return true
}

// blockOf returns the index of the block whose end precedes a part.
func (t *tabled) blockOf(part int) int { return t.table - 2 - part }

// partOf returns the part that follows the block which begins at index i, or -1 if that block is not one of the
// table's.
func (t *tabled) partOf(i int) int {
	if t.first <= i && i < t.table-1 {
		return t.table - 2 - i
	}
	return -1
}

// findParts finds the parts, and the jumps between them. It reports false if the code differs from what the compiler
// emits.
func (t *tabled) findParts() bool {
	const wholeFunction = -1
	around := wholeFunction // the block that encloses the table and all parts
	open := []int{wholeFunction}
	for i := range t.list {
		if len(open) == 0 { // instructions after the function's end
			return false
		}
		switch x := &t.list[i]; x.Op {
		case format.OpBlock, format.OpLoop, format.OpIf:
			if i == t.loop || t.loop < 0 && i == t.first {
				around = open[len(open)-1]
			}
			open = append(open, i)
		case format.OpEnd:
			began := open[len(open)-1]
			open = open[:len(open)-1]
			if p := t.partOf(began); p >= 0 {
				t.parts[p].begun = true
				t.parts[p].entered = p == 0 || t.resumes(i)
			}
			if began == around {
				t.last = i - 1
			}
		case format.OpBr, format.OpBrIf:
			if x.Value >= int64(len(open)) || !t.noteBranch(i, open[len(open)-1-int(x.Value)]) {
				return false
			}
		case format.OpBrTable:
			if i != t.table {
				return false
			}
		case format.OpLocalGet:
			// An indirect call uses the same local briefly for the function pointer.
			if x.Value == target && i != t.table-1 && !(t.at(i-2).Is(format.OpLocalSet, target) && t.at(i-1).Op == format.OpI32Const) {
				return false
			}
		}
	}
	return len(open) == 0 && t.last > t.table && t.list[t.last].Op == format.OpUnreachable
}

// resumes reports whether a goroutine may resume in the part after the end instruction at index i. There are two such
// places. One is the return point of a call, which follows the branch that leaves the function if the goroutine is
// suspended. The other is the call of deferreturn, where a goroutine resumes after a panic. That call has no arguments,
// so its part begins by pushing the return address.
func (t *tabled) resumes(i int) bool {
	next := i + 1
	for t.at(next).Op == format.OpNop { // emitted if the function would end with a call that never returns
		next++
	}
	if t.at(next).Is(format.OpLocalGet, stackPointer) && t.at(next+1).Is(format.OpI32Const, 8) && t.at(next+3).Is(format.OpLocalTee, stackPointer) {
		return true
	}
	// An unreachable follows a call that never returns, where no goroutine resumes.
	return t.at(i-1).Op == format.OpBrIf && t.at(next).Op != format.OpUnreachable
}

// noteBranch records the branch at index i, which targets the block that begins at index began. It reports false if the
// compiler emits no such branch.
func (t *tabled) noteBranch(i, began int) bool {
	if began < 0 || began != t.loop {
		return t.partOf(began) < 0
	}
	number := t.at(i - 2)
	if t.list[i].Op != format.OpBr || !t.at(i-1).Is(format.OpLocalSet, target) || number.Op != format.OpI32Const || number.Value < 0 {
		return false
	}
	p := t.partByTarget[min(int(number.Value), len(t.partByTarget)-1)]
	switch {
	case t.parts[p].begun:
		t.parts[p].entered = true
		t.back = true
	case t.at(i-3).Is(format.OpIf, format.NoValue) && t.at(i+1).Op == format.OpEnd:
		t.parts[p].reached = true
		t.jumps[i-3] = jump{p, true}
	default:
		t.parts[p].reached = true
		t.jumps[i-2] = jump{p, false}
	}
	return true
}
