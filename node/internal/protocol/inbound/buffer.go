package inbound

import (
	"bufio"
	"io"
	"sync"
	"time"
)

const (
	// BufferSize is how many bytes a Buffer can hold.
	BufferSize = 16 << 10
	// idleSize is how many bytes the first read after a pause can take.
	idleSize = 256
	// A client is busy after busyWaits waits in a row that were each shorter than busyPause. It then keeps its buffer
	// during the next wait, which saves a system call.
	busyWaits = 16
	busyPause = 100 * time.Millisecond
)

var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, BufferSize) }}

// A Buffer is a bufio.Reader that an idle connection gives back. Call Await before reading each frame.
type Buffer struct {
	*bufio.Reader // nil before the first Await, and after one that failed
	source        prefixedReader
	firstRead     int // the size of the read that ends a pause
	shortWaits    int
}

// NewBuffer returns a Buffer that reads from r.
func NewBuffer(r io.Reader) *Buffer {
	return &Buffer{source: prefixedReader{rest: r}, firstRead: idleSize}
}

// NewBurstBuffer is NewBuffer for a caller that answers all frames of a read together. A pause ends with a read of one
// byte, which completes no frame, so the frames of a burst still arrive in one read.
func NewBurstBuffer(r io.Reader) *Buffer {
	return &Buffer{source: prefixedReader{rest: r}, firstRead: 1}
}

// Buffered returns how many bytes can be read without waiting.
func (b *Buffer) Buffered() int {
	if b.Reader == nil {
		return 0
	}
	return b.Reader.Buffered()
}

// Await returns when there is input. Slices of earlier input become invalid.
func (b *Buffer) Await() error {
	if b.Buffered() > 0 {
		return nil
	}
	began := time.Now()
	if b.shortWaits < busyWaits {
		if err := b.awaitWithoutBuffer(); err != nil {
			return err
		}
	}
	_, err := b.Peek(1)
	b.shortWaits = min(b.shortWaits+1, busyWaits)
	if time.Since(began) >= busyPause {
		b.shortWaits = 0
	}
	return err
}

func (b *Buffer) awaitWithoutBuffer() error {
	if b.Reader != nil {
		b.Reset(nil)
		readers.Put(b.Reader)
		b.Reader = nil
	}
	n, err := io.ReadAtLeast(b.source.rest, b.source.array[:b.firstRead], 1)
	if err != nil {
		return err
	}
	b.source.prefix = b.source.array[:n]
	b.Reader = readers.Get().(*bufio.Reader)
	b.Reset(&b.source)
	return nil
}

// A prefixedReader yields the bytes that ended a pause, and then the rest of the input.
type prefixedReader struct {
	array  [idleSize]byte
	prefix []byte
	rest   io.Reader
}

func (r *prefixedReader) Read(b []byte) (int, error) {
	if len(r.prefix) == 0 {
		return r.rest.Read(b)
	}
	n := copy(b, r.prefix)
	r.prefix = r.prefix[n:]
	return n, nil
}
