//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package machine

import (
	"context"
	"fmt"
	"sync"

	"github.com/tetratelabs/wazero/experimental"
	"golang.org/x/sys/unix"
)

// spareAddressSpace is what a new instance must leave free. Go ends the process if it cannot extend its own heap, which
// it does in steps of 64 MiB.
const spareAddressSpace = 192 << 20

// mappingMu keeps instances that start together from counting on the same spare address space.
var mappingMu sync.Mutex

// withMemory maps the memory of one instance, and returns a context that gives it to that instance. The memory is
// outside the Go heap, where it would count as live data and delay garbage collection. Closing the instance frees the
// memory; free is for a start that fails.
func withMemory(ctx context.Context, size int) (_ context.Context, free func(), _ error) {
	mappingMu.Lock()
	defer mappingMu.Unlock()
	spare, err := unix.Mmap(-1, 0, spareAddressSpace, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, nil, noMemory(err)
	}
	unmap(spare)
	all, err := mapAnonymous(capacityFor(size))
	if err != nil {
		return nil, nil, noMemory(err)
	}
	memory := &mappedMemory{all: all}
	allocate := func(_, _ uint64) experimental.LinearMemory { return memory }
	return experimental.WithMemoryAllocator(ctx, experimental.MemoryAllocatorFunc(allocate)), memory.Free, nil
}

func noMemory(cause error) error {
	return fmt.Errorf("machine: too little memory or address space (ulimit -v) for another runtime: %w", cause)
}

// capacityFor leaves room to grow, so that a memory seldom moves.
func capacityFor(size int) int { return min(max(2*size, pageSize), memoryPages*pageSize) }

// mappedMemory is linear memory in an anonymous mapping, whose untouched pages use no physical memory.
type mappedMemory struct {
	all []byte
}

// Reallocate returns nil if the memory cannot grow to size. The module then traps.
func (m *mappedMemory) Reallocate(size uint64) []byte {
	if size > memoryPages*pageSize {
		return nil
	}
	if int(size) > len(m.all) {
		all, err := remap(m.all, capacityFor(int(size)))
		if err != nil {
			return nil
		}
		m.all = all
	}
	return m.all[:size]
}

func (m *mappedMemory) Free() {
	if m.all != nil {
		unmap(m.all)
		m.all = nil
	}
}

func mapAnonymous(size int) ([]byte, error) {
	return unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
}

// unmap returns no error, because only an invalid mapping causes one.
func unmap(mapping []byte) { _ = unix.Munmap(mapping) }
