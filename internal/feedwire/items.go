package feedwire

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/frame"
)

// The feeds of topics and logs carry numbered items, each with a head of JSON and a body (docs/internals/feeds.md).

// A RecordKind says what a record of such a feed contains.
type RecordKind uint64

// The kinds of record.
const (
	Welcome  RecordKind = iota // the feed's number on the socket, and its key
	Head                       // of all items up to the next head
	Body                       // completes an item
	Position                   // the number of the next item, and of the one that it follows in its group
	kinds
)

// MaxItemOverhead is the most that a session's packet with one item has beside that item's head and body.
const MaxItemOverhead = 88

var errMalformedPacket = errors.New("malformed feed packet")

// Tag returns the start of a record whose content has this size.
func Tag(kind RecordKind, size int) []byte {
	return frame.AppendVarint(nil, uint64(size)*uint64(kinds)+uint64(kind))
}

// Record encodes a whole record.
func Record(kind RecordKind, content []byte) []byte {
	return append(Tag(kind, len(content)), content...)
}

// ReadRecord decodes the first record of data.
func ReadRecord(data []byte) (kind RecordKind, content, rest []byte, err error) {
	var tag uint64
	rest, err = ReadNumbers(data, &tag)
	size := tag / uint64(kinds)
	if err != nil || size > uint64(len(rest)) {
		return 0, nil, nil, errMalformedPacket
	}
	return RecordKind(tag) % kinds, rest[:size:size], rest[size:], nil
}

// Numbers encodes varints.
func Numbers(numbers ...uint64) (data []byte) {
	for _, n := range numbers {
		data = frame.AppendVarint(data, n)
	}
	return data
}

// ReadNumbers decodes varints, and returns what follows them.
func ReadNumbers(data []byte, numbers ...*uint64) (rest []byte, err error) {
	for _, n := range numbers {
		value, size := frame.Varint(data)
		if size == 0 {
			return nil, errMalformedPacket
		}
		*n = value
		data = data[size:]
	}
	return data, nil
}

// A SessionHeader begins a packet of items in a session.
type SessionHeader struct {
	Owner  uint64 // a consumer's epoch, or a log's reader
	Stream uint64 // tells this feed from the owner's earlier ones
	Index  uint64
	Prompt bool
}

// Encode returns the header. Its first byte is 0, unlike that of the JSON in the service's other messages.
func (h SessionHeader) Encode() []byte {
	position := 2 * h.Index
	if h.Prompt {
		position++
	}
	return Numbers(0, h.Owner, h.Stream, position)
}

// ReadSessionPacket splits a message into its header and its records. It reports false if it is no such packet.
func ReadSessionPacket(data []byte) (h SessionHeader, records []byte, ok bool) {
	if len(data) == 0 || data[0] != 0 {
		return h, nil, false
	}
	var position uint64
	records, err := ReadNumbers(data[1:], &h.Owner, &h.Stream, &position)
	h.Index = position / 2
	h.Prompt = position%2 == 1
	return h, records, err == nil
}

// NextPosition returns the position in a topic's history that an item has unless a record gives it another. After an
// item without a position, that is none.
func NextPosition(previous uint64) uint64 {
	if previous == 0 {
		return 0
	}
	return previous + 1
}
