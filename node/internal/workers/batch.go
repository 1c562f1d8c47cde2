package workers

import (
	"encoding/binary"

	"github.com/coder/websocket"
)

const (
	batchMarker   = 0 // no relay envelope starts with this byte
	entryHead     = 5 // opcode and length
	maxBatchBytes = 256 << 10
)

// A batch is several messages of the node in one binary WebSocket message (docs/internals/worker-protocol.md).
type batch []byte

func (b batch) add(kind websocket.MessageType, data []byte) batch {
	if len(b) == 0 {
		b = append(b, batchMarker)
	}
	b = binary.BigEndian.AppendUint32(append(b, byte(kind)), uint32(len(data)))
	return append(b, data...)
}

// lone reports whether the batch has exactly one message. The batch must not be empty.
func (b batch) lone() bool { return len(b) == 1+entryHead+int(binary.BigEndian.Uint32(b[2:])) }
