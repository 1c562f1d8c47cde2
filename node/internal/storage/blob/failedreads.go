package blob

import (
	"context"
	"sync"
)

// A blobRange is the part of a blob that one read asked for.
type blobRange struct {
	ref          Ref
	offset, size int
}

// failedReads remembers the blobs that a read has found damaged. Counting a stream's messages can miss such a loss:
// NATS notes deletions in later files, so the loss of a file can also bring deleted messages back.
type failedReads struct {
	mu     sync.Mutex
	byBlob map[uint64]blobRange // by Ref.ID
}

func (f *failedReads) add(read blobRange) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byBlob == nil {
		f.byBlob = map[uint64]blobRange{}
	}
	f.byBlob[read.ref.ID] = read
}

// moved gives the blob's failed read, if it has one, the Ref with the new sequences of its parts.
func (f *failedReads) moved(r Ref) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if read, found := f.byBlob[r.ID]; found {
		read.ref = r
		f.byBlob[r.ID] = read
	}
}

func (f *failedReads) remove(r Ref) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byBlob, r.ID)
}

func (f *failedReads) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.byBlob)
}

// pick returns any one of the reads.
func (f *failedReads) pick() (read blobRange, found bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, read := range f.byBlob {
		return read, true
	}
	return blobRange{}, false
}

// retry forgets the reads that now succeed, as after a member has fetched its copy again. It stops at the first one
// that still fails, so that a large loss costs one request.
func (f *failedReads) retry(ctx context.Context, stream Stream) {
	for {
		read, found := f.pick()
		if !found {
			return
		}
		_, err := read.ref.Read(ctx, stream, read.offset, read.size)
		if err != nil {
			return
		}
		f.remove(read.ref)
	}
}
