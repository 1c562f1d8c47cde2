package parallel

import (
	"encoding/binary"
	"slices"
)

const (
	// LargeFrame is the size in bytes from which a frame is bulk data.
	LargeFrame = 8 << 10

	headerSize = 7
	// minPiece keeps a peer from causing more bytes of acknowledgements, with their overhead, than it sends.
	minPiece      = 1 << 10
	maxPiece      = 16 << 10
	maxPieces     = 4
	maxIncomplete = 128
)

// Acknowledgement is what the receiver answers to each piece, on the connection that brought it.
var Acknowledgement = []byte{0}

// cutIntoPieces cuts a large frame into pieces of about equal size.
func cutIntoPieces(frame []byte, frameNumber uint32) [][]byte {
	count := (len(frame) + maxPiece - 1) / maxPiece
	size := (len(frame) + count - 1) / count
	var pieces [][]byte
	for part := range slices.Chunk(frame, size) {
		piece := make([]byte, 1, headerSize+len(part))
		piece = binary.BigEndian.AppendUint32(piece, frameNumber)
		piece = append(piece, byte(len(pieces)), byte(count))
		pieces = append(pieces, append(piece, part...))
	}
	return pieces
}

// IsPiece reports whether a message is a valid piece.
func IsPiece(message []byte) bool {
	size := len(message) - headerSize
	if size < minPiece || size > maxPiece || message[0] != 0 {
		return false
	}
	return message[5] < message[6] && message[6] <= maxPieces
}

// Reassembly puts frames together from pieces that come in any order, and possibly twice. The zero value is empty.
type Reassembly struct {
	incomplete []incompleteFrame // oldest first
}

type incompleteFrame struct {
	number uint32
	parts  [][]byte
}

// Add takes a valid piece, and returns the frame that it completes, or nil. The caller may reuse piece.
func (r *Reassembly) Add(piece []byte) []byte {
	number := binary.BigEndian.Uint32(piece[1:])
	index := int(piece[5])
	count := int(piece[6])
	at := slices.IndexFunc(r.incomplete, func(f incompleteFrame) bool { return f.number == number })
	if at < 0 {
		at = len(r.incomplete)
		r.incomplete = append(r.incomplete, incompleteFrame{number, make([][]byte, count)})
	}
	parts := r.incomplete[at].parts
	if len(parts) != count {
		return nil
	}
	parts[index] = slices.Clone(piece[headerSize:])
	if !slices.ContainsFunc(parts, func(part []byte) bool { return part == nil }) {
		r.incomplete = slices.Delete(r.incomplete, at, at+1)
		return slices.Concat(parts...)
	}
	// A repeated piece of a delivered frame would wait for ever. If a frame is dropped in error, its session repeats it.
	if len(r.incomplete) > maxIncomplete {
		r.incomplete = slices.Delete(r.incomplete, 0, 1)
	}
	return nil
}
