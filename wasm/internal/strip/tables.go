// Package strip makes a linked Go module smaller and quicker to start. Lines removes the tables of source files and
// lines, and Start runs the start-up of Go's runtime at build time.
//
// Only tracebacks need the line tables, which are 16% of hyroute.wasm after brotli compression. No linker flag omits
// them: -s and -w drop only symbols and DWARF. A traceback still has function names and offsets, which a build with the
// tables can turn into lines.
package strip

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Lines returns module without its line tables. The module's results stay the same. Its tables must have the layout of
// Go 1.26 and 1.27: Lines checks every function's entry, and otherwise returns an error that says what differs.
func Lines(module []byte) ([]byte, error) {
	m, t, err := open(module)
	if err != nil {
		return nil, err
	}
	if err := t.dropLines(); err != nil {
		return nil, fmt.Errorf("strip: %w", err)
	}
	return m.bytes(), nil
}

// open reads a module, and finds its table of functions.
func open(file []byte) (*module, *table, error) {
	m, err := read(file)
	if err != nil {
		return nil, nil, fmt.Errorf("strip: %w", err)
	}
	t, err := find(m.image)
	if err != nil {
		return nil, nil, fmt.Errorf("strip: %w", err)
	}
	return m, t, nil
}

// table is the linker's table of functions (type moduledata and type _func in package runtime).
type table struct {
	names     []byte
	units     []byte // offsets into files, for each file of each compilation unit
	files     []byte
	values    []byte // run-length encoded tables that map a program counter to a value
	functions []byte // pairs (entry, offset of the description), and the descriptions
	count     int
}

// magic is the start of the table: its version, the size of an instruction, and the size of a pointer.
const magic = "\xf1\xff\xff\xff\x00\x00\x01\x08"

const (
	headSize        = 72
	descriptionSize = 44
)

// These are offsets in a function's description. A field marked "values" holds an offset into table.values.
const (
	entryAt     = 0
	nameAt      = 4
	stackAt     = 16 // values: size of the frame
	fileAt      = 20 // values: file
	lineAt      = 24 // values: line
	countAt     = 28 // how many further offsets of values follow the description
	unitAt      = 32
	startLineAt = 36
	inlinedAt   = descriptionSize + 2*4 // values: the calls that were inlined, for tracebacks (PCDATA_InlTreeIndex)
)

func find(image []byte) (*table, error) {
	var found *table
	for at := 0; at+headSize <= len(image); at += 8 {
		if string(image[at:at+len(magic)]) != magic {
			continue
		}
		if t := parse(image[at:]); t != nil {
			if found != nil {
				return nil, errors.New("two tables of functions")
			}
			found = t
		}
	}
	if found == nil {
		return nil, errors.New("no table of functions, or not one of a known layout")
	}
	return found, nil
}

// parse parses the table at the start of b. It returns nil if b does not hold a valid one.
func parse(b []byte) *table {
	word := func(at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }
	count := word(8)
	last := uint64(headSize)
	for at := 32; at < headSize; at += 8 {
		if word(at) < last || word(at) > uint64(len(b)) {
			return nil
		}
		last = word(at)
	}
	if count == 0 || count > (uint64(len(b))-last)/(8+descriptionSize) {
		return nil
	}
	return &table{
		names: b[word(32):word(40)], units: b[word(40):word(48)], files: b[word(48):word(56)], values: b[word(56):word(64)],
		functions: b[word(64):], count: int(count),
	}
}

// dropLines removes the files, lines and inlining records of all functions, and compacts the remaining tables of
// values.
func (t *table) dropLines() error {
	values := []byte{0} // offset 0 means that a function has no such table
	moved := map[uint32]uint32{0: 0}
	all := make([][]byte, t.count)
	for i := range all {
		d, err := t.description(i)
		if err != nil {
			return fmt.Errorf("function %d of %d: %w", i, t.count, err)
		}
		all[i] = d
		if len(d) > inlinedAt {
			put(d, inlinedAt, 0)
		}
		for _, at := range offsets(d) {
			old := get(d, at)
			if _, ok := moved[old]; !ok && at != fileAt && at != lineAt {
				size, _ := t.size(old)
				moved[old] = uint32(len(values))
				values = append(values, t.values[old:][:size]...)
			}
		}
	}
	if len(values) > len(t.values) {
		return errors.New("tables of values overlap")
	}
	for _, d := range all {
		for _, at := range []int{fileAt, lineAt, unitAt, startLineAt} {
			put(d, at, 0)
		}
		for _, at := range offsets(d) {
			put(d, at, moved[get(d, at)])
		}
	}
	clear(t.values[copy(t.values, values):])
	clear(t.units)
	clear(t.files)
	return nil
}

// offsets returns the positions of the fields in a description that refer to a table of values.
func offsets(description []byte) []int {
	all := []int{stackAt, fileAt, lineAt}
	for at := descriptionSize; at < len(description); at += 4 {
		all = append(all, at)
	}
	return all
}

// description returns the description of function i, including the offsets that follow it. It checks every field that
// could reveal an unknown layout.
func (t *table) description(i int) ([]byte, error) {
	entry := get(t.functions, 8*i)
	offset := get(t.functions, 8*i+4)
	if uint64(offset)+descriptionSize > uint64(len(t.functions)) {
		return nil, errors.New("its description is outside of the table")
	}
	d := t.functions[offset:]
	if get(d, entryAt) != entry || get(t.functions, 8*i+8) < entry {
		return nil, errors.New("its entries differ")
	}
	name := get(d, nameAt)
	if uint64(name) >= uint64(len(t.names)) || name > 0 && t.names[name-1] != 0 {
		return nil, errors.New("its name is not in the table of names")
	}
	if unit := get(d, unitAt); unit != ^uint32(0) && 4*uint64(unit) > uint64(len(t.units)) {
		return nil, errors.New("its compilation unit is unknown")
	}
	count := get(d, countAt)
	if count > 16 || descriptionSize+4*int(count) > len(d) {
		return nil, errors.New("it has too many tables of values")
	}
	d = d[:descriptionSize+4*count]
	for _, at := range offsets(d) {
		if _, err := t.size(get(d, at)); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// size returns the length in bytes of a table of values. A table consists of pairs of varints (value difference,
// distance), and ends at a difference of 0 that is not the first.
func (t *table) size(offset uint32) (int, error) {
	if offset == 0 {
		return 0, nil
	}
	if uint64(offset) >= uint64(len(t.values)) {
		return 0, errors.New("a table of values is outside of the others")
	}
	rest := t.values[offset:]
	for first := true; ; first = false {
		difference, n := binary.Uvarint(rest)
		if n <= 0 {
			break
		}
		rest = rest[n:]
		if difference == 0 && !first {
			return len(t.values) - int(offset) - len(rest), nil
		}
		_, n = binary.Uvarint(rest)
		if n <= 0 {
			break
		}
		rest = rest[n:]
	}
	return 0, errors.New("a table of values has no end")
}

func get(b []byte, at int) uint32    { return binary.LittleEndian.Uint32(b[at:]) }
func put(b []byte, at int, v uint32) { binary.LittleEndian.PutUint32(b[at:], v) }
