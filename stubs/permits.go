package stubs

import (
	"encoding/json"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Permitted reports that a watched peer may send. It is reported again when the peer has a new token.
type Permitted struct {
	Peer    address.Address
	Permit  string        // opaque value for the next WatchPeer; only a node can read it
	Info    string        // the JSON of the peer's claim info
	Expires time.Duration // remaining lifetime; 0 means no expiry
}

func (Permitted) event() {}

type watchBody struct {
	Peer   string  `json:"peer"`
	User   *string `json:"user,omitempty"`
	Permit string  `json:"permit,omitempty"`
}

// WatchPeer asks the node whether the peer of a direct connection may send as user, or as any user if user is nil. The
// node answers with Permitted or Revoked, at once and after each change, until this connection ends. WatchPeer returns
// false if the request cannot be sent.
func (n *Node) WatchPeer(peer address.Address, user *string, permit string) bool {
	return n.sendWatch(message.Subscribe, watchBody{Peer: peer.String(), User: user, Permit: permit})
}

// UnwatchPeer cancels WatchPeer.
func (n *Node) UnwatchPeer(peer address.Address) {
	n.sendWatch(message.Unsubscribe, watchBody{Peer: peer.String()})
}

func (n *Node) sendWatch(kind message.Type, body watchBody) bool {
	l := n.current()
	if l == nil {
		return false
	}
	text, _ := json.Marshal(body) // cannot fail: the body has only strings
	e := message.Envelope{ID: probeID, Type: kind, From: n.config.Runtime.String(), To: "mn:/session", Body: text}
	if err := l.queue.put(websocket.MessageText, e.Append(nil)); err != nil {
		l.socket.Close() // the request is repeated on the next connection
		return false
	}
	return true
}

// permitted reports the permit in an update from the node, if it has one.
func (l *link) permitted(body []byte) {
	var update struct {
		Permitted, Permit string
		Info              json.RawMessage
		Expires           int64
	}
	if json.Unmarshal(body, &update) != nil || update.Permitted == "" {
		return
	}
	peer, err := address.Parse(update.Permitted)
	if err != nil {
		return
	}
	expires := loginAnswer{Expires: update.Expires}.lifetime()
	l.node.emit(Permitted{Peer: peer, Permit: update.Permit, Info: string(update.Info), Expires: expires})
}
