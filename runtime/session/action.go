package session

import "github.com/hyroute/hyroute/runtime/address"

// An Action is a request or a notification from a Table to its owner.
type Action interface{ action() }

// Part is a byte range of the content of a posted message.
type Part struct {
	Msg            uint64
	Offset, Length int
}

// Name asks the owner to define Handle as a short name for Peer on the relay's socket. A server undefines a handle
// with the zero Peer.
type Name struct {
	Stub, Handle uint64
	Peer         address.Address
}

// Transmit asks the owner to send one frame, made of Head, Pad bytes of padding, and Parts. Handle is 0 on a data
// channel.
type Transmit struct {
	Stub, Handle uint64
	Head         []byte
	Pad          int
	Parts        []Part
}

// Hold asks the owner to keep a byte range of a received frame's payload as chunk Number of the session.
type Hold struct {
	Session, Number uint64
	Frame           uint64
	Offset, Length  int
}

// Drop asks the owner to free the held chunks from First to Last, inclusive.
type Drop struct{ Session, First, Last uint64 }

// Arrived hands over a complete message, in stream order. The owner must answer each one with Table.Taken or
// Table.Refuse, and may do so in any order.
type Arrived struct {
	Receipt     Receipt
	First, Last uint64 // the range of held chunks that make up the message
	Peer        address.Address
	From, To    address.Address
	Direct      bool // the last chunk came over a data channel
}

// Receipt identifies a message that was handed over in an Arrived.
type Receipt struct{ Session, Epoch, End uint64 }

// Settled reports the outcome of a posted message. No later action refers to the message's content.
type Settled struct {
	Msg     uint64
	Outcome Outcome
	Maybe   bool // the message may have been delivered despite the outcome
}

// Past reports that a message which was settled while in flight, for example at its deadline, has left the session. The
// peer either has the message or will never get it.
type Past struct{ Msg uint64 }

// Outcome is the final result of a posted message.
type Outcome uint8

// Outcomes of a posted message.
const (
	Delivered Outcome = iota + 1
	Expired
	ExpiredNoNode    // expired with no socket to a node and no data channel
	ExpiredNoRuntime // expired while the node reported the peer absent
	TooBig
	Reset          // the stream was reset
	Closed         // this runtime closed
	Superseded     // a duplicate instance of this runtime exists
	PeerNoListener // the peer refused the message: its address has no listener
	PeerMoved      // the peer refused the message: its address is not at that runtime
	Unsent         // the address moved before the message could reach the peer; it may be sent elsewhere
	PeerNotBound   // the peer refused the message: the sender's address does not belong to this runtime
	PeerUnsupported
	PeerForbidden
	Legacy // the peer does not support sessions; the owner should send a plain message
	NotEncrypted
	Discarded  // the node refused the login that the message followed; the owner should route it again
	PeerFull   // the peer refused the message: it has no room for this session
	PeerFailed // the peer's listener got the message, and failed
)

// Refusal codes, as REFUSE chunks carry them.
const (
	RefuseNoListener  = 1
	RefuseMoved       = 2
	RefuseNotBound    = 3
	RefuseUnsupported = 4
	RefuseForbidden   = 5
	RefuseFull        = 6
	RefuseFailed      = 7

	refuseAgain = 8 // flag added to a code: a listener, also of an earlier run, got the message and may have handled it
)

// Preferred reports that a session's preferred path has changed.
type Preferred struct {
	Session uint64
	Peer    address.Address
	Stub    uint64
	Direct  bool
	Reason  string
}

// Outdated is the Reason of a StreamReset that reports a peer of an unsupported release, whose messages are refused.
const Outdated = "outdated"

// StreamReset reports that this runtime's stream to the peer was reset.
type StreamReset struct {
	Session uint64
	Peer    address.Address
	Doubt   uint64 // how many messages the reset rejected as possibly delivered
	Reason  string // peer-lost-state, own-state-stale, name-taken
}

// Gap reports that the peer's stream to this runtime was reset, so messages may be missing.
type Gap struct {
	Session uint64
	Peer    address.Address
}

// Presence reports that a peer is gone or has returned. A peer is gone when its node reports it absent and no data
// channel shows that it is alive.
type Presence struct {
	Peer   address.Address
	Live   bool
	Reason string // no-such-runtime if gone; heard or registered if live
}

// CloseChannel asks the owner to close a data channel that is no longer wanted.
type CloseChannel struct {
	Stub uint64
	Peer address.Address
}

// RestartChannel asks the owner for an ICE restart of a data channel that has failed. Only the side with the lower
// runtime URL emits it.
type RestartChannel struct {
	Stub uint64
	Peer address.Address
}

func (*Name) action()           {}
func (*Transmit) action()       {}
func (*Hold) action()           {}
func (*Drop) action()           {}
func (*Arrived) action()        {}
func (*Settled) action()        {}
func (*Past) action()           {}
func (*Preferred) action()      {}
func (*StreamReset) action()    {}
func (*Gap) action()            {}
func (*Presence) action()       {}
func (*CloseChannel) action()   {}
func (*RestartChannel) action() {}
