package codec

import (
	"encoding/binary"
	"fmt"
)

// The protocol headers that start a connection and its SASL layer, and the frame that keeps a connection alive.
const (
	ProtocolAMQP = "AMQP\x00\x01\x00\x00"
	ProtocolSASL = "AMQP\x03\x01\x00\x00"
	EmptyFrame   = "\x00\x00\x00\x08\x02\x00\x00\x00"
)

const (
	// HeaderSize is the size of a frame header, and of a protocol header.
	HeaderSize = 8
	// MinFrameSize is the frame size that every peer must accept.
	MinFrameSize = 512
)

// Frame types.
const (
	FrameAMQP = 0
	FrameSASL = 1
)

// A Frame is a view of a received frame.
type Frame struct {
	Type    byte
	Channel uint16
	Body    Value // null in an empty frame
	Payload []byte
}

func framingError(format string, args ...any) error {
	return &Error{Condition: FramingError, Description: fmt.Sprintf(format, args...)}
}

// FrameSize validates the first HeaderSize bytes of a frame and returns its size. The error is an *Error.
func FrameSize(header []byte, limit int) (int, error) {
	size := int64(binary.BigEndian.Uint32(header))
	offset := 4 * int64(header[4])
	switch {
	case size > int64(limit):
		return 0, framingError("a frame of %d bytes exceeds the max-frame-size of %d", size, limit)
	case offset < HeaderSize || offset > size:
		return 0, framingError("a frame of %d bytes cannot have its body at offset %d", size, offset)
	case header[5] > FrameSASL:
		return 0, framingError("unknown frame type %d", header[5])
	}
	return int(size), nil
}

// ParseFrame validates a whole frame whose header has passed FrameSize. It does not look at the payload.
func ParseFrame(b []byte) (f Frame, err error) {
	f.Type = b[5]
	f.Channel = binary.BigEndian.Uint16(b[6:])
	if body := b[4*int(b[4]):]; len(body) > 0 {
		if f.Body, f.Payload, err = Split(body); err == nil && f.Body.Kind() != Described {
			err = malformed("a frame must start with a performative")
		}
	}
	return f, err
}

// AppendFrame appends a frame whose payload is the given parts.
func AppendFrame(b []byte, frameType byte, channel uint16, body Composite, payload ...[]byte) []byte {
	start := len(b)
	b = Append(append(b, 0, 0, 0, 0, HeaderSize/4, frameType, byte(channel>>8), byte(channel)), body)
	for _, part := range payload {
		b = append(b, part...)
	}
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start))
	return b
}
