package natsfiles

import (
	"bytes"
	"encoding/binary"
	"os"

	"github.com/nats-io/nats-server/v2/server/avl"
)

// indexHeader is the magic byte and the version of index.db.
var indexHeader = []byte{11, 4}

// An index is the state of a store when NATS last wrote index.db.
type index struct {
	last         uint64         // sequence
	liveBytes    map[int]uint64 // by the number of the block
	lastChecksum []byte         // that of the last record
}

// readIndex returns nil if the file is missing, damaged or in an unknown format.
func (s store) readIndex() (*index, error) {
	content, err := os.ReadFile(s.indexPath())
	if err != nil || !bytes.HasPrefix(content, indexHeader) || !endsWithChecksum(content, s.name()) {
		return nil, unlessMissing(err)
	}
	return parseIndex(bytes.NewBuffer(content[len(indexHeader):])), nil
}

func parseIndex(in *bytes.Buffer) *index {
	stream := readVarints(in, 7) // messages, bytes, first sequence and time, last sequence and time, subjects
	parsed := &index{last: stream[4], liveBytes: map[int]uint64{}}
	for range stream[6] {
		in.Next(int(readVarints(in, 1)[0])) // the subject
		readVarints(in, 3)                  // its messages, and its first and last block
	}
	for range readVarints(in, 1)[0] {
		block := readVarints(in, 9) // number, bytes, first and last as above, deleted messages, two other counts
		parsed.liveBytes[int(block[0])] = block[1]
		if block[6] == 0 {
			continue
		}
		_, size, err := avl.Decode(in.Bytes())
		if err != nil {
			return nil
		}
		in.Next(size)
	}
	readVarints(in, 1) // the number of the last block
	if in.Len() != 2*checksumSize {
		return nil
	}
	parsed.lastChecksum = in.Next(checksumSize)
	return parsed
}

func readVarints(in *bytes.Buffer, count int) []uint64 {
	values := make([]uint64, count)
	for i := range values {
		values[i], _ = binary.ReadUvarint(in) // parseIndex checks where the input ends
	}
	return values
}

// currentIndex returns the store's index if it matches the end of the last block, or else nil. NATS then starts
// without reading the block files.
func (s store) currentIndex(blocks []int) *index {
	stored, _ := s.readIndex() // NATS does without an index that it cannot read
	if stored == nil || len(blocks) == 0 {
		return nil
	}
	last, err := os.ReadFile(s.blockPath(blocks[len(blocks)-1]))
	if err != nil || !bytes.HasSuffix(last, stored.lastChecksum) {
		return nil
	}
	return stored
}

// indexMatchesFiles reports whether the index is current, and each of its blocks has a file that is long enough.
func (s store) indexMatchesFiles(blocks []int) bool {
	current := s.currentIndex(blocks)
	if current == nil {
		return false
	}
	for number, size := range current.liveBytes {
		if uint64(sizeOf(s.blockPath(number))) < size {
			return false
		}
	}
	return true
}
