package blob

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const checksumSize = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Ref says where a blob is stored. The blob's owner keeps the Ref in an entry of the journal.
type Ref struct {
	ID       uint64 // random
	Size     int
	partSize int
	parts    []uint64 // the sequences of the blob's messages
}

// Encode appends the fields of a Ref.
func (r Ref) Encode(e journal.Encoder) journal.Encoder {
	e = e.Uint(r.ID).Uint(uint64(r.Size)).Uint(uint64(r.partSize)).Uint(uint64(len(r.parts)))
	previous := uint64(0)
	for _, sequence := range r.parts {
		// wraps around after a part that has moved
		e = e.Uint(sequence - previous)
		previous = sequence
	}
	return e
}

// ReadRef reads what Encode wrote.
func ReadRef(d *journal.Decoder) Ref {
	r := Ref{ID: d.Uint(), Size: int(d.Uint()), partSize: int(d.Uint())}
	sequence := uint64(0)
	for range d.Count() {
		sequence += d.Uint()
		r.parts = append(r.parts, sequence)
	}
	d.Require(r.Size > 0 && r.partSize > 0 && len(r.parts) == (r.Size-1)/r.partSize+1)
	return r
}

// OnePart reports whether reading all of the blob costs no more than reading any of it.
func (r Ref) OnePart() bool { return len(r.parts) == 1 }

// PartAt returns the range of the part that holds an offset. Reading less of a part costs as much as reading all of it.
func (r Ref) PartAt(offset int) (start, size int) {
	part := offset / r.partSize
	return part * r.partSize, r.sizeOf(part)
}

// Equal reports whether two Refs are of the same blob, and no part has moved between them.
func (r Ref) Equal(other Ref) bool { return r.ID == other.ID && slices.Equal(r.parts, other.parts) }

func (r Ref) sizeOf(part int) int { return min(r.partSize, r.Size-part*r.partSize) }

func (r Ref) intact(part int, message []byte) bool {
	return len(message) > checksumSize && binary.BigEndian.Uint32(message) == r.checksum(part, message[checksumSize:])
}

// checksum covers a part's data, the blob's ID and the part's index, because a stream restored from another backup has
// other parts at the same sequences.
func (r Ref) checksum(part int, data []byte) uint32 {
	place := journal.Encoder{}.Uint(r.ID).Uint(uint64(part))
	return crc32.Update(crc32.Checksum(place, castagnoli), castagnoli, data)
}

// Read returns a range of the blob. It asks the stream once for each part.
func (r Ref) Read(ctx context.Context, stream Stream, offset, size int) ([]byte, error) {
	if offset+size > r.Size {
		return nil, fmt.Errorf("%w: a blob has %d bytes, not %d", journal.ErrDamaged, r.Size, offset+size)
	}
	out := make([]byte, 0, size)
	for part, skip := offset/r.partSize, offset%r.partSize; len(out) < size; part, skip = part+1, 0 {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		m, err := stream.Get(attempt, r.parts[part])
		cancel()
		if err != nil {
			return nil, err
		}
		if len(m) != checksumSize+r.sizeOf(part) || !r.intact(part, m) {
			const format = "%w: message %d of %v has a wrong checksum"
			return nil, fmt.Errorf(format, journal.ErrDamaged, r.parts[part], stream)
		}
		data := m[checksumSize+skip:]
		out = append(out, data[:min(len(data), size-len(out))]...)
	}
	return out, nil
}
