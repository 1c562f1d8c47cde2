package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

const (
	magic      = "hyroute1"
	headerSize = 12
	// maxRecord is the maximum payload size of a record. It is large because a base holds all pending messages.
	maxRecord = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// DamageError reports where a state file is corrupt. The records before Offset are intact, but the runtime may already
// have acted on the lost ones after it, so the state must not be used.
type DamageError struct {
	File   string
	Offset int64
	Reason string
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("store: %s is damaged at byte %d: %s", e.File, e.Offset, e.Reason)
}

// appendRecord appends to b a record whose payload is the concatenation of parts.
func appendRecord(b []byte, parts ...[]byte) []byte {
	at := len(b)
	b = append(b, make([]byte, headerSize)...)
	for _, p := range parts {
		b = append(b, p...)
	}
	header := b[at : at+headerSize]
	payload := b[at+headerSize:]
	binary.BigEndian.PutUint32(header, uint32(len(payload)))
	binary.BigEndian.PutUint32(header[4:], crc32.Checksum(payload, castagnoli))
	binary.BigEndian.PutUint32(header[8:], crc32.Checksum(header[:8], castagnoli))
	return b
}

// readRecords parses the content of a state file. It returns the payloads, and the offset at which the last complete
// record ends. Any bytes after that offset are treated as a torn write: a record that was being written when the
// process or the computer crashed. Other corruption gives a *DamageError.
func readRecords(name string, b []byte) (records [][]byte, whole int64, err error) {
	damaged := func(at int, reason string) error { return &DamageError{name, int64(at), reason} }
	if len(b) < len(magic) || string(b[:len(magic)]) != magic {
		return nil, 0, damaged(0, "not a hyroute state file")
	}
	at := len(magic)
	for at < len(b) {
		rest := b[at:]
		if len(rest) < headerSize {
			break
		}
		size := uint64(binary.BigEndian.Uint32(rest))
		if !validHeader(rest) {
			// After a power failure, any block of the last write can be missing, and the file can end in zeros.
			if !hasRecord(rest[1:]) {
				break
			}
			return nil, 0, damaged(at, "invalid record header")
		}
		if uint64(len(rest)-headerSize) < size {
			break
		}
		payload := rest[headerSize : headerSize+size]
		if binary.BigEndian.Uint32(rest[4:]) != crc32.Checksum(payload, castagnoli) {
			if allZero(rest[headerSize+size:]) {
				break
			}
			return nil, 0, damaged(at, fmt.Sprintf("checksum mismatch in a record of %d bytes", size))
		}
		records = append(records, payload)
		at += headerSize + int(size)
	}
	if len(records) == 0 {
		return nil, 0, damaged(at, "the first record is incomplete")
	}
	return records, int64(at), nil
}

func validHeader(b []byte) bool {
	return binary.BigEndian.Uint32(b) <= maxRecord &&
		binary.BigEndian.Uint32(b[8:]) == crc32.Checksum(b[:8], castagnoli)
}

// hasRecord reports whether a record starts anywhere in b and ends within it.
func hasRecord(b []byte) bool {
	for ; len(b) >= headerSize; b = b[1:] {
		if int64(binary.BigEndian.Uint32(b)) <= int64(len(b)-headerSize) && validHeader(b) {
			return true
		}
	}
	return false
}

func allZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}
