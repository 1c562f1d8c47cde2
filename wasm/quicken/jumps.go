package quicken

import (
	"errors"

	"github.com/hyroute/hyroute/wasm/format"
)

var errTable = errors.New("its table of jumps is not as Go's compiler makes it")

// target is the local in which a jump notes where it goes: the function's parameter.
const target = 0

// straighten lets jumps lead where they go.
//
// WebAssembly has no jump to anywhere, and the compiler makes do with a table at the start of each function: a jump notes the number of its
// target and goes back to the start, from where the table leads on. A goroutine that was interrupted goes on the same way. An engine can not
// see through that: to it each `if` in a function is a turn of one loop, at whose start all that the function holds has to be in its place.
// But most jumps lead forward, and WebAssembly can say those: they become branches. The table is left with what leads back, and with the
// places where a goroutine may go on.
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

// tabled is a function that begins with a table. Its parts stand one behind the other, and the way into one is out of the block that ends
// before it:
//
//	loop block block ... local.get target, br_table, end, part 0, end, part 1, ... end, unreachable
//
// The loop is there only if there are jumps. Around it there may be one more block, through which calls are left when the goroutine stops.
type tabled struct {
	*function
	table        int   // where it stands in list
	first        int   // the outermost of the blocks
	loop         int   // -1: there is none
	last         int   // the unreachable behind all parts
	partByTarget []int // to which part, by target; the last one is that of all others
	parts        []part
	jumps        map[int]jump // those that lead forward, by where they begin
	back         bool         // there are others
}

// part is a part of a function.
type part struct {
	begun   bool // the end before it was read
	entered bool // by the table: a jump leads back there, or a goroutine may go on there
	reached bool // by a straight jump
}

// jump is a constant, the setting of target, and a branch to the loop; if it has a condition, an `if` is around them.
type jump struct {
	part        int
	conditional bool
}

// findBlocks finds the blocks before the table. It is false if they are not as the compiler makes them.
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

// blockOf is the block that the way to a part leads out of.
func (t *tabled) blockOf(part int) int { return t.table - 2 - part }

// partOf is the part that the way leads to out of the block that begins at i; -1: that is another block.
func (t *tabled) partOf(i int) int {
	if t.first <= i && i < t.table-1 {
		return t.table - 2 - i
	}
	return -1
}

// findParts finds the parts, and the jumps between them. It is false if something is not as the compiler makes it.
func (t *tabled) findParts() bool {
	const wholeFunction = -1
	around := wholeFunction // the block that the table and all parts stand in
	open := []int{wholeFunction}
	for i := range t.list {
		if len(open) == 0 { // the function ended before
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
			// A call by a pointer keeps the pointer there for a moment.
			if x.Value == target && i != t.table-1 && !(t.at(i-2).Is(format.OpLocalSet, target) && t.at(i-1).Op == format.OpI32Const) {
				return false
			}
		}
	}
	return len(open) == 0 && t.last > t.table && t.list[t.last].Op == format.OpUnreachable
}

// resumes says whether a goroutine may go on in the part behind the end at i. It does so where a call returns to: the compiler ends a part
// behind the branch by which the call is left when the goroutine stops. And after a panic it goes on where the function calls deferreturn:
// that begins a part too, and as it has no arguments, the address that it returns to is pushed at once.
func (t *tabled) resumes(i int) bool {
	next := i + 1
	for t.at(next).Op == format.OpNop { // stands there if the function would end with a call that never returns
		next++
	}
	if t.at(next).Is(format.OpLocalGet, stackPointer) && t.at(next+1).Is(format.OpI32Const, 8) && t.at(next+3).Is(format.OpLocalTee, stackPointer) {
		return true
	}
	return t.at(i-1).Op == format.OpBrIf && t.at(next).Op != format.OpUnreachable // that is behind a call that never returns
}

// noteBranch takes note of a branch at i out of the block that began at. It is false if the branch is none that the compiler makes.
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
