//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package machine

import (
	"context"
	"syscall"

	"github.com/tetratelabs/wazero/experimental"
)

// withMemory returns a context that makes instances allocate their memory with mmap, outside the Go heap. On the heap,
// the reserved 512 MiB would count as live data and delay garbage collection until as much garbage had accumulated. A
// new instance would also have to wait about 0.2 s for the memory to be zeroed.
func withMemory(ctx context.Context) context.Context {
	return experimental.WithMemoryAllocator(ctx, experimental.MemoryAllocatorFunc(reserve))
}

// mappedMemory is linear memory in an anonymous mapping. It never moves, and untouched pages use no physical memory.
type mappedMemory struct {
	all []byte
}

// reserve returns linear memory that can grow to size bytes. If mmap fails, the memory is on the Go heap.
func reserve(_, size uint64) experimental.LinearMemory {
	all, err := syscall.Mmap(-1, 0, int(size), syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return &heapMemory{}
	}
	return &mappedMemory{all: all}
}

func (m *mappedMemory) Reallocate(size uint64) []byte {
	if size > uint64(len(m.all)) {
		return nil
	}
	return m.all[:size]
}

func (m *mappedMemory) Free() {
	if m.all != nil {
		// Unmapping a valid mapping should not fail, and Free has no way to report an error.
		_ = syscall.Munmap(m.all)
		m.all = nil
	}
}

// heapMemory is linear memory on the Go heap. Growing it may copy it.
type heapMemory struct{ all []byte }

func (g *heapMemory) Reallocate(size uint64) []byte {
	if size > uint64(cap(g.all)) {
		g.all = append(make([]byte, 0, max(size, 2*uint64(cap(g.all)))), g.all...)
	}
	g.all = g.all[:size]
	return g.all
}

func (g *heapMemory) Free() { g.all = nil }
