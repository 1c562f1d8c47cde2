package sendbatch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
)

// Operation names the request (docs/internals/queue-protocol.md).
const Operation = "sendBatch"

// MaxParts is the most messages that one request may have.
const MaxParts = 512

// A Batch can be the value of host.Queue.Send, host.Topic.Publish and host.RoomLog.Append. Its values must have the
// same content type.
type Batch struct {
	Values []any
	// Confirmed is set to the number of values, from the first, that the node has taken. That holds after an error too.
	Confirmed int
}

// A Part is one message in the body of a request.
type Part struct {
	Text bool
	Body []byte
}

// PartID returns the ID by which a node recognizes a repeat of a part.
func PartID(batchID string, index int) string { return batchID + "." + strconv.Itoa(index) }

// Append adds a part to a body: a varint of twice its length, plus 1 for text, and then its bytes.
func Append(body []byte, p Part) []byte {
	head := uint64(len(p.Body)) << 1
	if p.Text {
		head |= 1
	}
	return append(binary.AppendUvarint(body, head), p.Body...)
}

// Parse splits a body. The parts alias it.
func Parse(body []byte) (parts []Part, err error) {
	for len(body) > 0 {
		head, n := binary.Uvarint(body)
		if n <= 0 || head>>1 > uint64(len(body)-n) {
			return nil, errors.New("the batch ends in the middle of a message")
		}
		if len(parts) == MaxParts {
			return nil, fmt.Errorf("a batch must have at most %d messages", MaxParts)
		}
		end := n + int(head>>1)
		parts = append(parts, Part{Text: head&1 == 1, Body: body[n:end]})
		body = body[end:]
	}
	return parts, nil
}
