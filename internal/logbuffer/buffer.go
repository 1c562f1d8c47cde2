package logbuffer

import (
	"sync"
	"sync/atomic"
	"time"
)

// capacity is how many bytes of lines may wait.
const capacity = 1 << 20

// A Buffer writes lines in their order. When it is full it drops the oldest, since the last lines explain an exit.
// The zero value is ready, and is safe for concurrent use.
type Buffer struct {
	dropped atomic.Uint64

	mu      sync.Mutex
	lines   []line
	size    int
	drained chan struct{} // closed when the writing goroutine ends; nil while none runs
}

type line struct {
	size  int
	write func() error
}

// Add queues the writing of a line of about size bytes. It never waits.
func (b *Buffer) Add(size int, write func() error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.lines) > 0 && b.size+size > capacity {
		b.removeOldest()
		b.dropped.Add(1)
	}
	b.lines = append(b.lines, line{size, write})
	b.size += size
	if b.drained == nil {
		b.drained = make(chan struct{})
		go b.drain()
	}
}

func (b *Buffer) removeOldest() line {
	oldest := b.lines[0]
	b.lines[0] = line{}
	b.lines = b.lines[1:]
	b.size -= oldest.size
	return oldest
}

func (b *Buffer) drain() {
	for write := b.next(); write != nil; write = b.next() {
		if err := write(); err != nil {
			b.dropped.Add(1)
		}
	}
}

// next returns the oldest line's function, or nil if the goroutine must end.
func (b *Buffer) next() func() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.lines) > 0 {
		return b.removeOldest().write
	}
	close(b.drained)
	b.drained = nil
	return nil
}

// Flush waits until no line is left, but no longer than limit.
func (b *Buffer) Flush(limit time.Duration) {
	b.mu.Lock()
	drained := b.drained
	b.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(limit):
	}
}

// Dropped returns how many lines found no room, or could not be written.
func (b *Buffer) Dropped() uint64 { return b.dropped.Load() }
