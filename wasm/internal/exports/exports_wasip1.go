package exports

import (
	"runtime"
	"unsafe"

	"github.com/hyroute/hyroute/internal/door"
)

var port door.Port

// ABIVersion returns the version of the ABI.
//
//go:wasmexport abi_version
func ABIVersion() int32 { return door.Version }

// Input returns the buffer into which the host writes the next input, or nil if size is out of range.
//
//go:wasmexport input
func Input(size int32) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(port.Input(size))) }

// Open creates the core.
//
//go:wasmexport open
func Open(size int32) int32 { return port.Open(size) }

// Step passes a text frame to the core.
//
//go:wasmexport step
func Step(size int32) int32 {
	yieldToCollector()
	return port.Step(size)
}

// StepPacked passes a packed frame to the core.
//
//go:wasmexport step_packed
func StepPacked(size int32) int32 {
	yieldToCollector()
	return port.StepPacked(size)
}

var steps uint

// yieldToCollector yields to Go's garbage collector every 64 steps. The collector has no thread of its own here, and
// the core allocates too little to assist it, so a collection would otherwise never finish. While one is running, write
// barriers double the cost of a step.
func yieldToCollector() {
	steps++
	if steps%64 == 0 {
		runtime.Gosched()
	}
}

// Snapshot writes the core's whole state to the output.
//
//go:wasmexport snapshot
func Snapshot() int32 {
	if port.Compact() {
		heap.check()
	}
	return port.Snapshot()
}

// Changes writes the core's next record to the output.
//
//go:wasmexport changes
func Changes(all int32) int32 {
	if port.Compact() {
		heap.check()
	}
	return port.Changes(all)
}

// Restore creates the core from a snapshot, or from a series of records.
//
//go:wasmexport restore
func Restore(size int32) int32 { return port.Restore(size) }

// Select makes the following calls apply to another core.
//
//go:wasmexport select
func Select(number int32) { port.Select(number) }

// Close frees the selected core.
//
//go:wasmexport close
func Close() { port.Close() }

// Output returns a pointer to the output of the last call.
//
//go:wasmexport output
func Output() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(port.Output())) }
