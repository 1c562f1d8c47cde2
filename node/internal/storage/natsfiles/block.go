package natsfiles

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/minio/highwayhash"
)

// A record of a block file is: length (4 bytes), sequence (8), time (8), length of the subject (2), the subject, with
// headerFlag the length of the headers (4) and the headers, the data, and a checksum. Numbers are little-endian.
const (
	recordPrefix = 22
	checksumSize = 8
	headerFlag   = 1 << 31          // in the length
	skipFlag     = 1 << 63          // in the sequence: the record ends a run that a copy has left out
	markerFlags  = skipFlag | 1<<62 // in the sequence: the record stands for a deleted message
	maxSequence  = 1 << 48          // a cheap test that rules out most bytes that are no record
)

var (
	littleEndian = binary.LittleEndian
	headerEnd    = []byte("\r\n\r\n")
)

// newChecksum returns the hash with which NATS protects the files of that name.
func newChecksum(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	checksum, _ := highwayhash.New64(key[:]) // only a key of another length fails
	return checksum
}

// endsWithChecksum tests a file whose last bytes protect the rest, as those of an index or a snapshot do.
func endsWithChecksum(content []byte, name string) bool {
	end := len(content) - checksumSize
	if end < 0 {
		return false
	}
	checksum := newChecksum(name)
	checksum.Write(content[:end])
	return bytes.Equal(checksum.Sum(nil), content[end:])
}

// A span is a range of bytes, without its end.
type span struct{ start, end int }

// A blockParser finds the intact records of one block file.
type blockParser struct {
	content  []byte
	checksum hash.Hash64
	// subject is that of every message, or nil if it varies. The checksum does not cover where the subject ends.
	subject *string
	visit   func(sequence uint64, body []byte) // gets each intact message; may be nil
}

// A parsedBlock says what a block file holds, and which parts of it are no intact record.
type parsedBlock struct {
	bad               []span
	messages, skipped sequences
	// These are sequences, and 0 if there is no such intact record.
	first     uint64 // of the first message
	highest   uint64 // of all records, including those that stand for a deleted message
	beforeBad uint64 // the highest before the first bad span
	afterBad  uint64 // of the first message after that span
}

func (p blockParser) parse() (block parsedBlock) {
	for at := 0; at < len(p.content); {
		if !p.intact(at) {
			next := p.nextIntact(at)
			block.bad = append(block.bad, span{at, next})
			at = next
			continue
		}
		block.add(p.sequence(at))
		if p.visit != nil && p.sequence(at)&markerFlags == 0 {
			p.visit(p.sequence(at), p.content[at+recordPrefix:at+p.length(at)-checksumSize])
		}
		at += p.length(at)
	}
	return block
}

func (b *parsedBlock) add(sequence uint64) {
	if sequence&skipFlag != 0 {
		b.skipped = append(b.skipped, run{b.highest + 1, sequence &^ markerFlags})
	}
	b.highest = max(b.highest, sequence&^markerFlags)
	if len(b.bad) == 0 {
		b.beforeBad = b.highest
	}
	if sequence&markerFlags != 0 {
		return
	}
	b.messages.add(sequence)
	b.first = cmp.Or(b.first, sequence)
	if len(b.bad) > 0 {
		b.afterBad = cmp.Or(b.afterBad, sequence)
	}
}

func (p blockParser) length(at int) int {
	return int(littleEndian.Uint32(p.content[at:]) &^ headerFlag)
}

func (p blockParser) sequence(at int) uint64 { return littleEndian.Uint64(p.content[at+4:]) }

// unfinished reports whether the file ends inside the record at this offset.
func (p blockParser) unfinished(at int) bool {
	rest := len(p.content) - at
	return rest < recordPrefix || p.length(at) > rest
}

// nextIntact returns the offset of the first intact record behind a bad one, or the end of the file.
func (p blockParser) nextIntact(bad int) int {
	if !p.unfinished(bad) && p.intact(bad+p.length(bad)) && !p.intactWithin(bad) {
		return bad + p.length(bad)
	}
	at := bad + 1
	for at < len(p.content) && !p.intact(at) {
		at++
	}
	return at
}

// intactWithin reports whether clearing one bit of a bad record's length leads to an intact record, which shows that
// the length is wrong. Otherwise nextIntact trusts the length, so that a message's data is not searched for bytes that
// look like a record.
func (p blockParser) intactWithin(bad int) bool {
	length := p.length(bad)
	for bit := 1; bit < length; bit <<= 1 {
		if length&bit != 0 && p.intact(bad+length-bit) {
			return true
		}
	}
	return false
}

func (p blockParser) intact(at int) bool {
	if p.unfinished(at) || p.length(at) < recordPrefix+checksumSize || p.sequence(at)&^markerFlags > maxSequence {
		return false
	}
	record := p.content[at : at+p.length(at)]
	body := record[recordPrefix : len(record)-checksumSize]
	subjectLength := int(littleEndian.Uint16(record[20:]))
	if subjectLength > len(body) {
		return false
	}
	subject := body[:subjectLength]
	message := body[subjectLength:]
	if p.subject != nil && p.sequence(at)&markerFlags == 0 && string(subject) != *p.subject {
		return false
	}
	if littleEndian.Uint32(record)&headerFlag != 0 {
		if !headersFit(message) {
			return false
		}
		message = message[4:]
	}
	p.checksum.Reset()
	p.checksum.Write(record[4:20])
	p.checksum.Write(subject)
	p.checksum.Write(message)
	return p.checksum.Sum64() == littleEndian.Uint64(record[len(record)-checksumSize:])
}

// headersFit tests the length in front of the headers, which the checksum does not cover.
func headersFit(message []byte) bool {
	if len(message) < 4 {
		return false
	}
	end := bytes.Index(message[4:], headerEnd)
	return end >= 0 && int(littleEndian.Uint32(message)) == end+len(headerEnd)
}
