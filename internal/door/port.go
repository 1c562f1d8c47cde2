package door

// inputLimit is the maximum input size in bytes. It holds the records of a full table of sessions, which may be twice
// as long as its snapshot.
const inputLimit = 4 * MaxInput

// maxCores bounds the numbers that Select takes. An instance's memory is full long before.
const maxCores = 1 << 20

// Port wraps Doors with the input and output buffers that the host shares with the module. Its methods implement the
// exports of the same names. A method that returns an int32 returns the length of the output, or on failure the negated
// length of the error text. A WebAssembly instance has one thread, so Port has no lock. The zero value is ready to use.
type Port struct {
	doors    []*Door // by the number of their core; nil until it is used
	selected int32
	input    []byte
	output   []byte
}

// Input returns the input buffer, with at least size bytes. It returns nil if size is negative or too large.
func (p *Port) Input(size int32) []byte {
	if size < 0 || size > inputLimit {
		return nil
	}
	// Large inputs (snapshots) are rare, so a large buffer is released at the next small input.
	if p.input == nil || cap(p.input) < int(size) || cap(p.input) > 1<<20 && size <= 1<<16 {
		p.input = make([]byte, max(int(size), 1<<16))
	}
	return p.input
}

// Select makes the following calls apply to the core with this number. A number out of range is a bug of the host.
func (p *Port) Select(number int32) {
	if number < 0 || number >= maxCores {
		panic("door: the number of a core is out of range")
	}
	p.selected = number
}

// Close frees the selected core.
func (p *Port) Close() {
	if int(p.selected) < len(p.doors) {
		p.doors[p.selected] = nil
	}
	p.output = nil
}

// door returns the selected core's Door.
//
//go:noinline
func (p *Port) door() *Door {
	for int(p.selected) >= len(p.doors) {
		p.doors = append(p.doors, nil)
	}
	if p.doors[p.selected] == nil {
		p.doors[p.selected] = &Door{}
	}
	return p.doors[p.selected]
}

// Output returns the result of the last call, or its error text.
func (p *Port) Output() []byte { return p.output }

// Open calls Door.Open with the first size bytes of the input.
func (p *Port) Open(size int32) int32 {
	if !p.holds(size) {
		return p.outside()
	}
	return p.give(p.door().Open(p.input[:size]))
}

// Step calls Door.Step with the first size bytes of the input.
func (p *Port) Step(size int32) int32 {
	if !p.holds(size) {
		return p.outside()
	}
	return p.give(p.door().Step(p.input[:size]))
}

// StepPacked calls Door.StepPacked with the first size bytes of the input.
func (p *Port) StepPacked(size int32) int32 {
	if !p.holds(size) {
		return p.outside()
	}
	return p.give(p.door().StepPacked(p.input[:size]))
}

// Snapshot calls Door.Snapshot.
func (p *Port) Snapshot() int32 { return p.give(p.door().Snapshot()) }

// Changes calls Door.Changes.
func (p *Port) Changes(all int32) int32 { return p.give(p.door().Changes(all != 0)) }

// Restore calls Door.Restore with the first size bytes of the input. It returns 0 on success.
func (p *Port) Restore(size int32) int32 {
	if !p.holds(size) {
		return p.outside()
	}
	return p.give(nil, p.door().Restore(p.input[:size]))
}

// Compact reports whether the core was opened with compact=1.
func (p *Port) Compact() bool { return p.door().compact() }

func (p *Port) holds(size int32) bool { return size >= 0 && int(size) <= len(p.input) }

//go:noinline
func (p *Port) outside() int32 { return p.refuse("door: the length is outside of the input buffer") }

// give stores the output or error text, and returns the export's result. Inlining would copy it into every export.
//
//go:noinline
func (p *Port) give(output []byte, err error) int32 {
	if err != nil {
		return p.refuse(err.Error())
	}
	p.output = output
	return int32(len(output))
}

func (p *Port) refuse(why string) int32 {
	p.output = []byte(why)
	return -int32(len(why))
}

// MaxInput is the input size in bytes that the module of every release accepts. This one accepts four times as much.
const MaxInput = 64 << 20
