package node

import (
	"strconv"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// senderHandles assigns the handles by which a client knows the senders of its frames. It reassigns those of senders
// that have left, and the others in turn when all are in use.
type senderHandles struct {
	known  map[*route]source
	routes []*route // indexed by handle-1
	next   int      // index of the next handle to reassign
	limit  int      // replaces frame.MaxHandle if it is higher

	searchFrom int // see seekDeparted
}

// A source holds the handle and user that a client was last told for a sending runtime.
type source struct {
	handle uint64
	user   verified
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
	if source.user != o.user || !known && from.inNode.Load() {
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

func (s *senderHandles) introduce(records []byte, from *route, user verified) (_ []byte, handle uint64) {
	source, known := s.known[from]
	if !known {
		source.handle = s.define(from)
		records = appendRecord(records, websocket.MessageBinary, frame.AppendName(nil, source.handle, from.url.String()))
	}
	if source.user != user || !known && from.inNode.Load() {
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
	found := s.seekDeparted()
	if !found && len(s.routes) < max(s.limit, frame.MaxHandle) {
		s.routes = append(s.routes, of)
		handle = uint64(len(s.routes))
	} else {
		delete(s.known, s.routes[s.next])
		s.routes[s.next] = of
		handle = uint64(s.next + 1)
		s.next = (s.next + 1) % len(s.routes)
	}
	s.known[of] = source{handle: handle}
	return handle
}

const (
	// minReusedHandles is the number of handles below which none is reused.
	minReusedHandles = 64
	// handleRetention is how long a sender keeps its handle after it has left, because it may be reconnecting.
	handleRetention = 1 * time.Second
)

// seekDeparted moves next to a sender that has left, and reports whether there is one. A futile search is repeated
// only when the number of handles has grown by a 32nd.
func (s *senderHandles) seekDeparted() bool {
	count := len(s.routes)
	if count < max(s.searchFrom, minReusedHandles) {
		return false
	}
	longAgo := time.Now().Add(-handleRetention)
	for range count {
		if s.routes[s.next].leftBefore(longAgo) {
			return true
		}
		s.next = (s.next + 1) % count
	}
	s.searchFrom = count + count/32
	return false
}

func varintSize(v uint64) int {
	var b [8]byte
	return len(frame.AppendVarint(b[:0], v))
}

// peerUser returns the update that tells a client who is behind one of its incoming handles.
func peerUser(handle uint64, peer *route, user verified) []byte {
	body := strconv.AppendUint([]byte(`{"handle":`), handle, 10)
	body = message.AppendString(append(body, `,"peer":`...), peer.url.String())
	body = appendInfo(message.AppendString(append(body, `,"user":`...), user.user), user.info)
	if peer.inNode.Load() {
		body = append(body, `,"inNode":true`...)
	}
	e := message.Envelope{Type: message.Update, From: sessionURL, To: clientURL, Body: append(body, '}')}
	return e.Append(nil)
}
