package node

import (
	"encoding/binary"
	"strconv"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A record is a WebSocket message in a send buffer: its opcode and length in four bytes, and then its payload.
const (
	recordHead  = 4
	opcodeShift = 28
	maxFraming  = recordHead + 12 // overhead of a FORWARD, NAME or NOTICE: kind, handle, and length or reason
)

// The opcodes of control frames (RFC 6455, section 5.2). Those of text and binary messages equal their MessageType.
const (
	messagePing websocket.MessageType = 9
	messagePong websocket.MessageType = 10
)

func appendRecordHead(records []byte, kind websocket.MessageType, size int) []byte {
	return binary.BigEndian.AppendUint32(records, uint32(kind)<<opcodeShift|uint32(size))
}

func appendRecord(records []byte, kind websocket.MessageType, payload []byte) []byte {
	return append(appendRecordHead(records, kind, len(payload)), payload...)
}

// nextRecord splits records into the first message and the remaining records.
func nextRecord(records []byte) (kind websocket.MessageType, message, rest []byte) {
	head := binary.BigEndian.Uint32(records)
	size := recordHead + int(head&(1<<opcodeShift-1))
	return websocket.MessageType(head >> opcodeShift), records[recordHead:size], records[size:]
}

// countText counts the JSON messages in records. Frames do not count as dropped, because their sender resends them.
func countText(records []byte) (n int) {
	for len(records) > 0 {
		var kind websocket.MessageType
		var payload []byte
		kind, payload, records = nextRecord(records)
		if kind == websocket.MessageText && !isSizeNotice(payload) {
			n++
		}
	}
	return n
}

// An outgoing is a message for a client, before it becomes records.
type outgoing struct {
	sender sender
	kind   websocket.MessageType
	data   []byte
	// If isFrame is set, data is a session frame of sender.peer and this user. It still needs its envelope.
	isFrame bool
	user    string
	span    *chunkSpan // the span that includes the frame, or nil
}

// A sender is a sequence of messages that keeps its order: the frames of a peer with the notices about that peer, or the
// packets of a feed. The zero value is the sender of all JSON messages.
type sender struct {
	peer *route
	feed uint64
}

// senderHandles assigns the handles by which a client knows the senders of its frames. When all handles are in use, the
// oldest is reassigned.
type senderHandles struct {
	known  map[*route]source
	routes []*route // indexed by handle-1
	oldest int      // index of the next handle to reassign
	limit  int      // replaces frame.MaxHandle if it is higher
}

// A source holds the handle and user that a client was last told for a sending runtime.
type source struct {
	handle uint64
	user   string
}

// size returns an upper bound of the bytes that append adds.
func (s *senderHandles) size(o *outgoing) int {
	size := maxFraming + len(o.data)
	if !o.isFrame {
		return size
	}
	from := o.sender.peer
	source, known := s.known[from]
	if !known {
		size += maxFraming + len(from.url.String())
	}
	if source.user != o.user {
		size += recordHead + len(peerUser(frame.MaxServerHandle, from, o.user))
	}
	return size
}

// append adds the records of a message. A frame goes in a FORWARD, after a NAME or a peerUser update if the client does
// not know the sender's handle or user yet. announcement, unless it is nil, goes right before the message.
func (s *senderHandles) append(records []byte, o *outgoing, announcement []byte) []byte {
	var handle uint64
	if o.isFrame {
		records, handle = s.introduce(records, o.sender.peer, o.user)
	}
	if announcement != nil {
		records = appendRecord(records, websocket.MessageText, announcement)
	}
	if !o.isFrame {
		return appendRecord(records, o.kind, o.data)
	}
	records = appendRecordHead(records, o.kind, 1+varintSize(handle)+len(o.data))
	return append(frame.AppendForward(records, handle), o.data...)
}

func (s *senderHandles) introduce(records []byte, from *route, user string) (_ []byte, handle uint64) {
	source, known := s.known[from]
	if !known {
		source.handle = s.define(from)
		records = appendRecord(records, websocket.MessageBinary, frame.AppendName(nil, source.handle, from.url.String()))
	}
	if source.user != user {
		source.user = user
		s.known[from] = source
		records = appendRecord(records, websocket.MessageText, peerUser(source.handle, from, user))
	}
	return records, source.handle
}

// define assigns a handle to a runtime.
func (s *senderHandles) define(of *route) (handle uint64) {
	if s.known == nil {
		s.known = map[*route]source{}
	}
	if len(s.routes) < max(s.limit, frame.MaxHandle) {
		s.routes = append(s.routes, of)
		handle = uint64(len(s.routes))
	} else {
		delete(s.known, s.routes[s.oldest])
		s.routes[s.oldest] = of
		handle = uint64(s.oldest + 1)
		s.oldest = (s.oldest + 1) % len(s.routes)
	}
	s.known[of] = source{handle: handle}
	return handle
}

func varintSize(v uint64) int {
	var b [8]byte
	return len(frame.AppendVarint(b[:0], v))
}

// peerUser returns the update that tells a client which user is behind one of its incoming handles.
func peerUser(handle uint64, peer *route, user string) []byte {
	body := strconv.AppendUint([]byte(`{"handle":`), handle, 10)
	body = message.AppendString(append(body, `,"peer":`...), peer.url.String())
	body = message.AppendString(append(body, `,"user":`...), user)
	e := message.Envelope{Type: message.Update, From: sessionURL, To: clientURL, Body: append(body, '}')}
	return e.Append(nil)
}
