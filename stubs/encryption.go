package stubs

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/relaycrypt"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	// keysComponent is the component of a runtime that sends and receives offers of prekeys.
	keysComponent = "keys"
	rotationCheck = time.Minute
)

// encryption holds a stub's keys and their lock. Frames are queued under this lock, so that they are sent in the order
// of their encryption counters.
type encryption struct {
	sync.Mutex
	*relaycrypt.Endpoint
}

func newEndpoint(c NodeConfig) *relaycrypt.Endpoint {
	config := relaycrypt.Config{Runtime: c.Runtime, Strict: c.RequiresEncryption, Now: time.Now}
	if c.Encrypt {
		config.Key = c.Key
	}
	return relaycrypt.New(config)
}

func (e *encryption) do(f func(*relaycrypt.Endpoint)) {
	e.Lock()
	defer e.Unlock()
	f(e.Endpoint)
}

// rotateUntil rotates the prekeys when they are due, until done is closed. Traffic also triggers rotation, so this loop
// matters only for an idle runtime.
func (e *encryption) rotateUntil(done <-chan struct{}) {
	ticker := time.NewTicker(rotationCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			e.do((*relaycrypt.Endpoint).Rotate)
		case <-done:
			return
		}
	}
}

// IsPlain reports whether a peer is known not to encrypt.
func (n *Node) IsPlain(peer address.Address) (plain bool) {
	n.encryption.do(func(e *relaycrypt.Endpoint) { plain = e.IsPlain(peer) })
	return plain
}

// LearnPrekey records a peer's signed prekey, which saves a lookup at the node. An invalid prekey is ignored.
func (n *Node) LearnPrekey(peer address.Address, prekey string) {
	n.encryption.do(func(e *relaycrypt.Endpoint) { e.Learn(peer, prekey) })
}

// prekeyBody is the body of all messages about prekeys.
type prekeyBody struct {
	Code     uint64 `json:"code,omitempty"`
	Peer     string `json:"peer,omitempty"`
	Prekey   string `json:"prekey,omitempty"`
	Required bool   `json:"required,omitempty"`
}

// relayOutput implements relaycrypt.Output for one connection. Its methods run under the encryption lock.
type relayOutput struct{ link *link }

func (o relayOutput) Forward(handle uint64, pieces [][]byte) error {
	var space [16]byte
	var list [8][]byte
	envelope := append(append(list[:0], frame.AppendForward(space[:0], handle)), pieces...)
	size := lengths(pieces)
	trailer := 0
	if size > 0 && frame.Encrypted(pieces[0]) {
		trailer = frame.TrailerSize(pieces[0])
	}
	asksAnswer := size > 0 && (size-trailer > frame.HeadSize(pieces[0]) || frame.HasPing(pieces[0]))
	o.link.watchdog.sentFrame(asksAnswer)
	return o.link.queue.put(websocket.MessageBinary, envelope...)
}

// Notify calls the sink directly instead of through Node.emit, because the caller may be the goroutine that handles
// events, and waiting for it would deadlock.
func (o relayOutput) Notify(handle uint64, reason byte, quote []byte) {
	o.link.node.config.Sink(Noticed{Handle: handle, Reason: reason, Head: slices.Clone(quote)})
}

func (o relayOutput) Lookup(peer address.Address) {
	o.send(message.Read, o.link.node.config.Runtime, "mn:/session", prekeyBody{Peer: peer.String()})
	o.link.watchdog.expectAnswer()
}

// Offer sends the prekey in a message of type response, because a response never triggers a reply.
func (o relayOutput) Offer(peer address.Address, prekey string, required bool) {
	from, to := o.link.node.config.Runtime.Join(keysComponent), peer.Join(keysComponent)
	o.send(message.Response, from, to.String(), prekeyBody{Code: 200, Prekey: prekey, Required: required})
	if required {
		text := "dropped plaintext from " + peer.String() + ": encryption is required"
		o.link.node.config.Sink(Complained{Text: text})
	}
}

func (o relayOutput) Publish(prekey string) {
	o.send(message.Create, o.link.node.config.Runtime, "mn:/session", prekeyBody{Prekey: prekey})
}

// send queues a message about prekeys. It ignores errors, because the session's retransmissions trigger the message
// again.
func (o relayOutput) send(kind message.Type, from address.Address, to string, body prekeyBody) {
	text, _ := json.Marshal(body)
	e := message.Envelope{ID: probeID, Type: kind, From: from.String(), To: to, Body: text}
	_ = o.link.queue.put(websocket.MessageText, e.Append(nil))
}

// lookupAnswered handles the node's response to a prekey lookup. Responses to probes and to Publish have the same
// message ID but name no peer, and are ignored.
func (l *link) lookupAnswered(text []byte) {
	var body prekeyBody
	if json.Unmarshal(text, &body) != nil {
		return
	}
	if peer, err := address.Parse(body.Peer); err == nil {
		l.node.encryption.do(func(e *relaycrypt.Endpoint) { e.Answered(peer, body.Code, body.Prekey) })
	}
}

// offers reports whether m is a peer's offer of its prekey, and handles the offer if so.
func (l *link) offers(m message.Envelope) bool {
	if m.Type != message.Response || m.To != l.node.config.Runtime.Join(keysComponent).String() {
		return false
	}
	var body prekeyBody
	from, err := address.Parse(m.From)
	if err != nil || json.Unmarshal(m.Body, &body) != nil || body.Prekey == "" {
		return false
	}
	l.node.encryption.do(func(e *relaycrypt.Endpoint) { e.Offered(from.Entity(), body.Prekey, body.Required) })
	return true
}
