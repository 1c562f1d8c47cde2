package snapshot

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/order"
)

const (
	sizeBytes  = 4
	previousAt = 2
	headerSize = previousAt + sealSize + sizeBytes
)

// A Series writes the records of one state, each of which follows the one before. The zero value has written none.
type Series struct {
	last [sealSize]byte // checksum of the last record
}

// Begin returns a codec that writes the next record into buffer.
func (s *Series) Begin(buffer []byte, whole bool) *Codec {
	c := &Codec{b: append(buffer[:0], 0), recording: true, whole: whole}
	c.Bool(&whole)
	c.b = append(c.b, s.last[:]...)
	c.b = append(c.b, 0, 0, 0, 0)
	c.Part(0)
	return c
}

// End returns the record that c has written.
func (s *Series) End(c *Codec) []byte {
	putSize(c.b, c.partAt)
	putSize(c.b, headerSize)
	record := Seal(c.b)
	copy(s.last[:], record[len(c.b):])
	return record
}

// Part begins an entry of a list. Keys are above 0, and ascend in the order of the list.
func (c *Codec) Part(key uint64) {
	if !c.recording {
		return
	}
	if c.partAt != 0 {
		putSize(c.b, c.partAt)
	}
	c.b = append(c.b, 0, 0, 0, 0)
	c.partAt = len(c.b)
	c.Uint64(&c.section)
	c.Uint64(&key)
}

// putSize stores the length of b[at:] in the bytes before it.
func putSize(b []byte, at int) {
	for i := range sizeBytes {
		b[at-sizeBytes+i] = byte((len(b) - at) >> (8 * i))
	}
}

// sizeAt returns the size that putSize stored before b[at:].
func sizeAt(b []byte, at int) (size uint64) {
	for i := range sizeBytes {
		size |= uint64(b[at-sizeBytes+i]) << (8 * i)
	}
	return size
}

type part struct {
	section, key uint64
	position     int // in the series
	bytes        []byte
}

var (
	errCutRecord = errors.New("snapshot: a record is cut short")
	errNotWhole  = errors.New("snapshot: the first record is not whole")
	errGap       = errors.New("snapshot: a record is missing or out of order")
)

// Open returns the contents of a sealed snapshot, or of the snapshot that a series of records stands for.
func Open(b []byte) ([]byte, error) {
	if len(b) == 0 || b[0] != 0 {
		return Unseal(b)
	}
	var parts []part
	var last []byte
	for len(b) > 0 {
		if len(b) < headerSize || sizeAt(b, headerSize)+headerSize+sealSize > uint64(len(b)) {
			return nil, errCutRecord
		}
		end := int(sizeAt(b, headerSize)) + headerSize + sealSize
		record, err := Unseal(b[:end])
		switch {
		case err != nil:
			return nil, err
		case last != nil && string(last) != string(record[previousAt:][:sealSize]):
			return nil, errGap
		case record[1] == 1:
			parts = parts[:0]
		case last == nil:
			return nil, errNotWhole
		}
		last = b[len(record):end]
		b = b[end:]
		for rest := record[headerSize:]; len(rest) > 0; {
			if len(rest) < sizeBytes || sizeAt(rest, sizeBytes)+sizeBytes > uint64(len(rest)) {
				return nil, errCutRecord
			}
			end := int(sizeAt(rest, sizeBytes)) + sizeBytes
			c := Codec{b: rest[sizeBytes:end], reading: true}
			p := part{position: len(parts)}
			c.Uint64(&p.section)
			c.Uint64(&p.key)
			p.bytes = c.b
			parts = append(parts, p)
			rest = rest[end:]
		}
	}
	return join(parts), nil
}

// join concatenates the latest part of each key, in the order of the keys.
func join(parts []part) (joined []byte) {
	order.Sort(len(parts), func(i, j int) bool {
		a, b := &parts[i], &parts[j]
		if a.section != b.section {
			return a.section < b.section
		}
		return a.key < b.key || a.key == b.key && a.position < b.position
	}, func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	for i := range parts {
		if i+1 == len(parts) || parts[i+1].key != parts[i].key || parts[i+1].section != parts[i].section {
			joined = append(joined, parts[i].bytes...)
		}
	}
	return joined
}
