package stubs

import (
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// MaxFrame is the size in bytes of the largest session frame that a stub accepts. It is the most that a node relays by
// default.
const MaxFrame = 64 << 10

// Errors that a stub returns when it cannot send.
var (
	// ErrNotLive means that the stub is not connected.
	ErrNotLive = errors.New("stubs: not connected")
	// ErrTooBig means that a frame or message exceeds the size limit. The connection stays open.
	ErrTooBig = errors.New("stubs: too big")
	// ErrFull means that the send queue has reached its hard limit, because the caller ignored Blocked.
	ErrFull = errors.New("stubs: queue is full")
)

// A Stub is a transport that carries session frames to other runtimes. Its methods are safe for concurrent use and do
// not block.
type Stub interface {
	// Transmit sends the concatenation of pieces as one session frame. The caller may reuse the pieces after the call.
	// handle selects the destination if the stub has several, and is 0 otherwise. The error is ErrNotLive, ErrTooBig or
	// ErrFull, possibly wrapped. A nil error does not guarantee delivery.
	Transmit(handle uint64, pieces ...[]byte) error

	// Close shuts the stub down permanently. Events that are already in flight may still reach the sink, and so may a
	// Writable while the send queue drains.
	Close()

	// Done returns a channel that is closed once all of the stub's goroutines and sockets are gone. That happens some
	// time after Close or, for a stub that cannot reconnect, some time after the connection is lost.
	Done() <-chan struct{}
}

// Status is the connection state of a stub. Its values must equal those of the core's engine.Status.
type Status uint8

// The states of a stub. Failed is final.
const (
	Created Status = iota
	InProgress
	Live
	Disconnected
	Failed
)

var statusNames = [...]string{"created", "in-progress", "live", "disconnected", "failed"}

// String returns the name that the core's text ABI uses for s.
func (s Status) String() string { return statusNames[s] }

// An Event is a report from a stub to its sink, the callback that the stub was created with.
//
// Most events arrive one at a time and in order. The sink may block on them, and the stub stops reading meanwhile.
//
// The exceptions are Blocked, Writable, Parallel, and the Noticed and Complained events that come from relay
// encryption. The stub reports these from any goroutine while it holds a lock, so the sink must return at once and must
// not call the stub. Blocked and Writable are ordered relative to each other.
type Event interface{ event() }

// Changed reports a new connection state.
type Changed struct {
	Status  Status
	Resumed bool   // with Live: the node still has this runtime's subscriptions
	Reason  string // machine-readable cause, such as "timed-out"
	Err     error  // detailed cause for people; may be nil
}

// Frame is a received session frame. The sink owns Head and Payload.
type Frame struct {
	Handle  uint64 // identifies the sender if the stub has several peers
	Head    []byte // the header, its length field included
	Payload []byte
	User    string // the sender's verified user; empty if anonymous
	Info    []byte // the JSON of that user's claim info, or nil; shared between frames

	InNode    bool // the sender runs inside a node
	Encrypted bool // the frame was relayed with end-to-end encryption, and its sender is not in a node
}

// FeedPacket is a packet of a room's feed that the node wrote straight to the socket (docs/internals/room-protocol.md).
type FeedPacket struct {
	Envelope []byte // valid only during the call of the sink, which may overwrite it
	// Report sends an envelope back on the same connection, unless that has ended. It may be called later, from any
	// goroutine.
	Report func(envelope []byte)
}

// Datagram is a message from a peer's unreliable data channel. It belongs to no session.
type Datagram struct {
	Peer address.Address
	Data []byte
}

// Blocked reports that the queued bytes exceed the high-water mark. The caller should stop sending until Writable.
type Blocked struct{}

// Writable reports that the queued bytes have fallen to the low-water mark after a Blocked.
type Writable struct{}

// Parallel reports a change in a direct stub's use of several connections.
type Parallel struct {
	Active bool // large frames are spread over several connections, and may arrive out of order
	Trying bool // more connections may yet raise the rate of the current transfer
}

// Named reports that incoming frames with this Handle come from Runtime. The mapping applies to this connection only.
type Named struct {
	Handle  uint64
	Runtime address.Address
}

// Noticed reports that the node, or the stub's relay encryption, did not forward a frame. Head is the start of that
// frame.
type Noticed struct {
	Handle uint64
	Reason byte
	Head   []byte
}

// Answered is the node's response to Query, Register, Refresh, Unregister, Subscribe or Unsubscribe.
type Answered struct {
	Job      uint64          // the ID that the caller passed with the request
	Code     uint64          // HTTP-style status code
	Runtime  address.Address // Query only: the runtime of the live entry that was found
	Sessions bool            // Query only: Runtime supports the session protocol
	Reason   string          // machine-readable cause of a refusal, if any: limit, name-forbidden
	Text     string          // the node's description of a refused registration or subscription
}

// Notified reports that the registry entry of Entity changed.
type Notified struct {
	Entity address.Address
	Status string // "live" or "disconnected"
}

// Received is an incoming JSON message that the stub does not handle itself.
type Received struct{ Envelope message.Envelope }

// OpenSent reports that a re-open, or an open with a login token, is sent. Frames and requests may follow it at once.
// The stub is Live, and takes other JSON messages, only when the node has accepted the login.
type OpenSent struct {
	Resuming bool // the node has not restarted, so it may have kept the subscriptions
}

// OpenRefused reports that the node has refused the open message, and discarded all that followed it. Changed comes
// next.
type OpenRefused struct{}

// Opened reports that the node accepted an open message, and lists the ICE servers in its response.
type Opened struct{ ICEServers []ICEServer }

// Renewed replaces the list of ICE servers. The node sends a list in its response to a re-open, and before the
// credentials in the previous list expire.
type Renewed struct{ ICEServers []ICEServer }

// Granted reports the node's limits.bulkRelay for this connection, in bytes per second.
type Granted struct{ BulkRelay uint64 }

// LoggedIn reports the user that the node verified for this runtime, whenever it changes. Empty means anonymous.
type LoggedIn struct {
	User  string
	Info  string // the JSON of the claim info
	Claim string // the token's claim that has the user, unless that is sub
}

// Revoked reports that the login of Peer ended or changed.
type Revoked struct{ Peer address.Address }

// DomainError is the Err of a Changed whose node serves another domain than the configured one.
type DomainError struct{ URL, Got, Want string }

func (e *DomainError) Error() string {
	return fmt.Sprintf("stubs: the node at %s serves domain %q, not %q", e.URL, e.Got, e.Want)
}

// Complained reports a problem for the log, such as a message that the node or the stub could not parse. It does not
// change the connection state.
type Complained struct{ Text string }

// ICEServer describes a STUN or TURN server, like RTCIceServer in browsers.
type ICEServer struct {
	URLs       []string
	Username   string
	Credential string
}

func (Changed) event()     {}
func (Frame) event()       {}
func (Datagram) event()    {}
func (FeedPacket) event()  {}
func (Blocked) event()     {}
func (Writable) event()    {}
func (Parallel) event()    {}
func (Named) event()       {}
func (Noticed) event()     {}
func (Answered) event()    {}
func (Notified) event()    {}
func (Received) event()    {}
func (OpenSent) event()    {}
func (OpenRefused) event() {}
func (Opened) event()      {}
func (Granted) event()     {}
func (Renewed) event()     {}
func (Complained) event()  {}
func (LoggedIn) event()    {}
func (Revoked) event()     {}
