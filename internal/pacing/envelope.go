package pacing

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/frame"
)

// markKind is the first byte of a MARK envelope, in both directions.
const markKind = 0x05

// EchoKind is the first byte of an ECHO envelope, which is a mark of the node, or a client's answer to any such mark.
const EchoKind = 0x06

// PingSize is the size of the payload of the node's marks. The WebSocket library's own pings have a decimal counter,
// which stays shorter.
const PingSize = 8

// LongestMessage is the size of the largest message that a paced socket carries in one piece. A session frame fits.
const LongestMessage = 72 << 10

// Backlog is the ID of the MARK with which the node says that it is moving a backlog to the client.
const Backlog = 0

// IsMark reports whether a binary message is a MARK envelope.
func IsMark(envelope []byte) bool { return len(envelope) > 0 && envelope[0] == markKind }

// AppendMark encodes a MARK envelope.
func AppendMark(out []byte, id uint64) []byte { return frame.AppendVarint(append(out, markKind), id) }

// ReadMark decodes a MARK envelope.
func ReadMark(envelope []byte) (id uint64, err error) {
	id, size := frame.Varint(envelope[1:])
	if size == 0 || 1+size != len(envelope) {
		return 0, errors.New("malformed MARK envelope")
	}
	return id, nil
}
