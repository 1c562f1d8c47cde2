package streams

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
)

// ErrChanged says that a file no longer has the bytes that were read from it or written to it.
var ErrChanged = errors.New("its content changed during the transfer")

// Checksums records hashes of a file's bytes as they are transferred, so that a second read can verify that the file
// has not changed. Modification times are not enough: they miss writes through a memory map, and any program can set
// them.
type Checksums struct {
	blocks []uint64     // one hash for each complete block
	tail   maphash.Hash // hash of the remaining bytes. A CRC would miss changes to pages that contain their own CRC.
	size   int64
}

// Add hashes the next bytes of the file.
func (c *Checksums) Add(b []byte) {
	for len(b) > 0 {
		n := min(len(b), BlockSize-int(c.size%BlockSize))
		c.tail.Write(b[:n])
		b = b[n:]
		c.size += int64(n)
		if c.size%BlockSize == 0 {
			c.blocks = append(c.blocks, c.tail.Sum64())
			c.tail.Reset()
		}
	}
}

// truncate discards the checksums from size on. If size is less than c.size, it must be a block boundary.
func (c *Checksums) truncate(size int64) {
	if size < c.size {
		c.blocks = c.blocks[:size/BlockSize]
		c.size = size
		c.tail.Reset()
	}
}

// Verify reads the file again, and returns the length of the prefix that is unchanged. It returns ErrChanged at the
// first block that differs.
func (c *Checksums) Verify(ctx context.Context, file io.ReaderAt) (equal int64, err error) {
	buffer := make([]byte, min(BlockSize, c.size))
	for equal < c.size && ctx.Err() == nil {
		block := buffer[:min(BlockSize, c.size-equal)]
		want := c.tail.Sum64()
		if len(block) == BlockSize {
			want = c.blocks[equal/BlockSize]
		}
		n, err := file.ReadAt(block, equal)
		if n < len(block) && err != nil && err != io.EOF {
			return equal, err
		}
		if maphash.Bytes(c.tail.Seed(), block[:n]) != want {
			return equal, ErrChanged
		}
		equal += int64(n)
	}
	return equal, ctx.Err()
}
