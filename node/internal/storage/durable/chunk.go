package durable

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	formatVersion = journal.Format
	headerSize    = 30
)

// The types of chunk.
const (
	takeover byte = iota // a new owner begins; an unfinished record before it is void
	partial              // the record continues in the next chunk
	final
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A chunk is one message of the stream.
type chunk struct {
	kind     byte
	owner    uint64 // random for each takeover
	sequence uint64
	keep     uint64 // where a replay starts if this chunk is the last
	payload  []byte
}

func (c chunk) encode() []byte {
	b := append(make([]byte, 0, headerSize+len(c.payload)), 0, 0, 0, 0, formatVersion, c.kind)
	for _, n := range [...]uint64{c.owner, c.sequence, c.keep} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return withChecksum(append(b, c.payload...))
}

// withChecksum writes the checksum of the rest of b into its first four bytes.
func withChecksum(b []byte) []byte {
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return b
}

func checksumMatches(b []byte) bool {
	return len(b) > 4 && binary.BigEndian.Uint32(b) == crc32.Checksum(b[4:], castagnoli)
}

func decodeChunk(sequence uint64, b []byte) (chunk, error) {
	number := binary.BigEndian.Uint64
	switch {
	case !checksumMatches(b):
		return chunk{}, fmt.Errorf("%w: record %d has a wrong checksum", ErrDamaged, sequence)
	case b[4] > formatVersion:
		return chunk{}, fmt.Errorf("%w: it has format %d, and this version reads format %d",
			ErrNewerFormat, b[4], formatVersion)
	case len(b) < headerSize || b[5] > final || number(b[14:]) != sequence:
		return chunk{}, fmt.Errorf("%w: record %d is malformed or out of place", ErrDamaged, sequence)
	}
	return chunk{b[5], number(b[6:]), sequence, number(b[22:]), b[headerSize:]}, nil
}
