package strip

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/hyroute/hyroute/wasm/format"
)

// startFunction starts Go's runtime. Its frame stays at the bottom of the first stack, but nothing returns to it.
const startFunction = "runtime.rt0_go"

// emptyBody replaces the body of a function that is never called. It has no locals, and traps.
var emptyBody = []byte{0, format.OpUnreachable, format.OpEnd}

// dropUnused empties the functions that only the start-up needed, which are 4% of the code. It keeps every function
// that is reachable from an export or from memory. Memory refers to a function by a program counter or, in type
// descriptors, by its index in the table for indirect calls. Any number that looks like such a reference counts, unless
// it is in the linker's table of functions, which lists them all.
func (m *module) dropUnused(c *contents, t *table) error {
	w := &walk{contents: c, used: make([]bool, len(c.bodies))}
	elements := m.section(format.ElementSection)
	if elements == nil || !w.readTable(format.Reader{Rest: elements.Body}) {
		return errContents
	}
	begin, end, start, err := t.place(len(m.image))
	if err != nil {
		return err
	}
	for _, function := range c.exported {
		w.reach(function)
	}
	for at := 0; at+8 <= len(m.image); at += 4 {
		if at >= begin && at < end {
			continue
		}
		if at%8 == 0 {
			if pc := binary.LittleEndian.Uint64(m.image[at:]); pc>>placeBits != w.base+start {
				w.reachPlace(pc >> placeBits)
			}
		}
		w.reachPlace(uint64(get(m.image, at)))
	}
	for len(w.todo) > 0 {
		function := w.todo[len(w.todo)-1]
		w.todo = w.todo[:len(w.todo)-1]
		if err := w.follow(c.bodies[function]); err != nil {
			return err
		}
	}
	for i, used := range w.used {
		if !used {
			c.bodies[i] = emptyBody
		}
	}
	return nil
}

// place returns the range of the linker's table of functions within an image of the given size, and the number of
// startFunction.
func (t *table) place(size int) (begin, end int, start uint64, err error) {
	begin = size - len(t.functions)
	found := false
	for i := range t.count {
		d, err := t.description(i)
		if err != nil {
			return 0, 0, 0, err
		}
		end = max(end, begin+int(get(t.functions, 8*i+4))+len(d))
		if name, _, _ := bytes.Cut(t.names[get(d, nameAt):], []byte{0}); string(name) == startFunction {
			start = uint64(i)
			found = true
		}
	}
	if !found {
		return 0, 0, 0, errors.New("no " + startFunction)
	}
	return begin, end, start, nil
}

// walk finds the reachable functions.
type walk struct {
	*contents
	base  uint64   // index of the first entry in the table for indirect calls
	table []uint64 // function indexes of that table's entries
	used  []bool
	todo  []int
}

func (w *walk) readTable(r format.Reader) bool {
	if r.Number() != 1 || r.Byte() != 0 || r.Byte() != format.OpI32Const {
		return false
	}
	w.base = uint64(r.Signed())
	r.Byte() // the end of the offset
	for n := r.Number(); n > 0 && !r.Failed; n-- {
		w.table = append(w.table, r.Number())
	}
	return !r.Failed && len(r.Rest) == 0
}

// reachPlace marks the function at an index of the table for indirect calls as reachable, if there is one.
func (w *walk) reachPlace(place uint64) {
	if place >= w.base && place < w.base+uint64(len(w.table)) {
		w.reach(w.table[place-w.base])
	}
}

func (w *walk) reach(function uint64) {
	i := int(function) - w.imports
	if i >= 0 && i < len(w.used) && !w.used[i] {
		w.used[i] = true
		w.todo = append(w.todo, i)
	}
}

func (w *walk) follow(body []byte) error {
	r := format.Reader{Rest: body}
	for n := r.Number(); n > 0 && !r.Failed; n-- { // locals
		r.Number()
		r.Byte()
	}
	list, err := format.Instructions(&r)
	for _, x := range list {
		switch x.Op {
		case format.OpCall:
			w.reach(uint64(x.Value))
		case format.OpI32Const, format.OpI64Const:
			w.reachPlace(uint64(x.Value) >> placeBits)
		}
	}
	return err
}
