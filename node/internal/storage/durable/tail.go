package durable

import (
	"slices"
	"sync"
)

const (
	tailSize      = 4 << 20 // one file of the stream
	chunkOverhead = 64      // no more than JetStream adds, so that the tail covers that file
)

// A tail caches the most recently written chunks, so that readers do not touch the file that JetStream is writing.
// JetStream would keep each such file in memory for ten seconds, which takes hundreds of megabytes with a fast sender.
type tail struct {
	mu     sync.Mutex
	chunks []chunk // consecutive
	size   int
}

// add keeps a stored chunk, whose payload must not change.
func (t *tail) add(c chunk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.chunks); n > 0 && t.chunks[n-1].sequence+1 != c.sequence {
		t.chunks = nil
		t.size = 0
	}
	c.payload = slices.Clip(c.payload) // readers append to it
	t.chunks = append(t.chunks, c)
	for t.size += c.cost(); t.size-t.chunks[0].cost() >= tailSize; t.chunks = t.chunks[1:] {
		t.size -= t.chunks[0].cost()
		t.chunks[0] = chunk{}
	}
}

func (c chunk) cost() int { return len(c.payload) + chunkOverhead }

// read returns up to count chunks, starting at the sequence first. If that chunk is not cached, read instead returns
// how many chunks to read from the stream.
func (t *tail) read(first, count uint64) (chunks []chunk, missing uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := uint64(len(t.chunks))
	if held == 0 || first >= t.chunks[0].sequence+held {
		return nil, count
	}
	oldest := t.chunks[0].sequence
	if first < oldest {
		return nil, min(count, oldest-first)
	}
	return slices.Clone(t.chunks[first-oldest : min(first-oldest+count, held)]), 0
}
