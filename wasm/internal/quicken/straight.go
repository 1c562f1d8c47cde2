package quicken

import "github.com/hyroute/hyroute/wasm/internal/format"

import "slices"

// writing is the output of straighten while it is being written. Blocks that no branch targets are left out.
type writing struct {
	*tabled
	out    []format.Instruction
	before []int // the open blocks of the original code, by the index of their start
	now    []int // the open blocks of the output
}

// trap identifies a new block that ends in unreachable. The table's entries for parts that it no longer enters lead
// there.
const trap = -2

func (t *tabled) write() []format.Instruction {
	// needed: the function still needs a table. missing: some of the table's entries must lead to the trap.
	needed := false
	missing := false
	for p, x := range t.parts {
		needed = needed || p > 0 && x.entered
	}
	for _, p := range t.partByTarget {
		missing = missing || !t.parts[p].entered
	}
	start := t.first
	if t.loop >= 0 {
		start = t.loop
	}
	w := &writing{tabled: t, out: make([]format.Instruction, 0, len(t.list)), before: []int{-1}, now: []int{-1}}
	for i := 0; i < len(t.list); i++ {
		if i == start && needed && missing {
			w.out = append(w.out, format.Instruct(format.OpBlock, format.NoValue))
			w.now = append(w.now, trap)
		}
		if i == t.last && w.now[len(w.now)-1] == trap {
			w.out = append(w.out, format.Instruct(format.OpEnd))
			w.now = w.now[:len(w.now)-1]
		}
		if j, ok := t.jumps[i]; ok {
			if j.conditional {
				w.branch(format.OpBrIf, t.blockOf(j.part))
				i += 4
			} else {
				w.branch(format.OpBr, t.blockOf(j.part))
				i += 2
			}
			continue
		}
		switch x := &t.list[i]; x.Op {
		case format.OpBlock, format.OpLoop, format.OpIf:
			w.before = append(w.before, i)
			p := t.partOf(i)
			if i == t.loop && !t.back || p == 0 && !needed || p > 0 && !t.parts[p].entered && !t.parts[p].reached {
				continue
			}
			w.now = append(w.now, i)
		case format.OpEnd:
			began := w.before[len(w.before)-1]
			w.before = w.before[:len(w.before)-1]
			if w.now[len(w.now)-1] != began {
				continue
			}
			w.now = w.now[:len(w.now)-1]
		case format.OpBr, format.OpBrIf:
			w.branch(x.Op, w.before[len(w.before)-1-int(x.Value)])
			continue
		case format.OpLocalGet:
			if i == t.table-1 {
				if needed {
					w.writeTable()
				}
				i++
				continue
			}
		}
		w.out = append(w.out, t.list[i])
	}
	return w.out
}

// branch writes a branch to the block that begins at index at.
func (w *writing) branch(op byte, at int) { w.out = append(w.out, format.Instruct(op, w.depth(at))) }

// depth returns the branch depth of the block that begins at index at.
func (w *writing) depth(at int) uint64 { return uint64(len(w.now) - 1 - slices.Index(w.now, at)) }

// writeTable writes the jump table for the parts that are still entered through it.
func (w *writing) writeTable() {
	depths := make([]uint64, len(w.partByTarget))
	for i, p := range w.partByTarget {
		at := trap
		if w.parts[p].entered {
			at = w.blockOf(p)
		}
		depths[i] = w.depth(at)
	}
	last := len(depths) - 1
	for last > 0 && depths[last-1] == depths[last] {
		last--
	}
	// An ordinary call begins at the first part. A branch gets there faster than the table does.
	w.out = append(w.out, format.Instruct(format.OpLocalGet, target), format.Instruct(format.OpI32Eqz))
	w.branch(format.OpBrIf, w.blockOf(0))
	w.out = append(w.out, format.Instruct(format.OpLocalGet, target), format.Instruct(format.OpBrTable, append([]uint64{uint64(last)}, depths[:last+1]...)...))
}
