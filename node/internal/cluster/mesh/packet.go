package mesh

import "encoding/binary"

const (
	version    = 1
	headerSize = 2 + 4*8
	recordHead = 1 + 4 // kind and length

	flagAckNow  = 1
	flagLeaving = 2
)

// A header precedes a piece of a stream. A beacon is a header with epoch 0.
type header struct {
	flags       byte
	from, epoch uint64
	offset      uint64 // of this piece in the sender's stream
	handled     uint64 // acknowledges this many bytes of the opposite stream
}

func (h header) append(b []byte) []byte {
	b = append(b, version, h.flags)
	for _, n := range [...]uint64{h.from, h.epoch, h.offset, h.handled} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func readHeader(packet []byte) (h header, data []byte, ok bool) {
	if len(packet) < headerSize || packet[0] != version {
		return h, nil, false
	}
	number := func(i int) uint64 { return binary.BigEndian.Uint64(packet[2+8*i:]) }
	return header{packet[1], number(0), number(1), number(2), number(3)}, packet[headerSize:], true
}

// Sender returns the ID of the node that sent a packet, or 0 if the packet is malformed.
func Sender(packet []byte) uint64 {
	h, _, _ := readHeader(packet)
	return h.from
}

// recordSize returns the size of the record at the start of b, or that of a record header if b has no complete one.
func recordSize(b []byte) int {
	if len(b) < recordHead {
		return recordHead
	}
	return recordHead + int(binary.BigEndian.Uint32(b[1:]))
}

// Field encodes a string as a part of a record.
func Field(s string) []byte { return append(binary.AppendUvarint(nil, uint64(len(s))), s...) }

// CutField reads a Field and returns the rest of the record. It returns zero values if the record is malformed.
func CutField(record []byte) (field string, rest []byte) {
	size, n := binary.Uvarint(record)
	if n <= 0 || size > uint64(len(record)-n) {
		return "", nil
	}
	return string(record[n:][:size]), record[n:][size:]
}
