package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/session"
)

// An Effect is an instruction or a report from the core to its host. wasm/ABI.md lists all effects. An effect that the
// core expects a node to answer has a Job number, which the host repeats in RegistryAnswered.
type Effect interface{ effect() }

// DeployNodeStub asks the host to create a stub for the node of Domain and to connect it.
type DeployNodeStub struct {
	Stub   uint64
	Domain string
}

// ConnectStub asks the host to reconnect a node stub.
type ConnectStub struct{ Stub uint64 }

// CloseStub asks the host to close and forget a stub.
type CloseStub struct{ Stub uint64 }

// Subscribe asks a node to forward the messages that are published to Addresses.
type Subscribe struct {
	Job, Stub uint64
	Addresses []address.Address
}

// Unsubscribe cancels a Subscribe.
type Unsubscribe struct {
	Job, Stub uint64
	Addresses []address.Address
}

// RegisterEndpoint asks a node to create the registry entry for Address.
type RegisterEndpoint struct {
	Job, Stub uint64
	Address   address.Address
	Expires   uint64 // lifetime of the entry in seconds
}

// RefuseEndpoint reports that Address cannot be an endpoint of this runtime. The reason "name-taken" is temporary:
// other runtimes cannot reach the endpoint, but the core keeps trying to register it.
type RefuseEndpoint struct {
	Address address.Address
	Reason  string
}

// RefreshEndpoint renews a registry entry before it expires.
type RefreshEndpoint struct {
	Job, Stub uint64
	Address   address.Address
}

// UnregisterEndpoint deletes a registry entry.
type UnregisterEndpoint struct {
	Job, Stub uint64
	Address   address.Address
}

// QueryRegistry asks a registry which runtime owns Resource (routing steps 9-14 in docs/designs.md).
type QueryRegistry struct {
	Job, Stub uint64
	Registry  address.Address
	Resource  address.Address
}

// NameHandle sends a NAME frame, which tells the node that Handle stands for Runtime on this socket. After
// Engine.Serve, the zero Runtime undefines the handle.
type NameHandle struct {
	Stub, Handle uint64
	Runtime      address.Address
}

// Part is a slice of the content of a posted message.
type Part = session.Part

// Transmit sends one session frame: Head, then Pad zero bytes, then Parts.
type Transmit struct {
	Stub   uint64
	Handle uint64 // recipient's handle on a node stub; 0 on a data channel
	Head   []byte
	Pad    int
	Parts  []Part
}

// Forward sends a posted message as plain JSON.
type Forward struct{ Msg, Stub uint64 }

// Hold asks the host to keep a slice of the payload of Frame as chunk Number of Session.
type Hold struct {
	Session, Number uint64
	Frame           uint64
	Offset, Length  int
}

// Drop frees the held chunks First to Last of Session.
type Drop struct{ Session, First, Last uint64 }

// Deliver hands a message to the listener of To. Exactly one of Msg, JSON and Session identifies the message. The host
// must answer with DeliveryTaken or DeliveryRefused.
type Deliver struct {
	Delivery             uint64
	Msg                  uint64 // a message posted in this runtime
	JSON                 uint64 // a plain message from a node
	Session, First, Last uint64 // held chunks of a session message
	From, To             address.Address
	Listener             address.Address // wildcard address of the listener; zero if the listener is registered at To
	Path                 string          // "local", "relay" or "direct"
}

// At returns the address at which the receiving listener is registered.
func (d *Deliver) At() address.Address {
	if d.Listener.IsZero() {
		return d.To
	}
	return d.Listener
}

// Discard frees a plain message that will not be delivered or that its listener has refused.
type Discard struct {
	JSON   uint64
	Reason string
}

// Settle reports the outcome of a posted message to its sender.
type Settle struct {
	Msg     uint64
	Outcome string // "delivered", "taken" (written to a node, without confirmation) or "rejected"
	Reason  string // error code of a rejection
	Maybe   bool   // the message was rejected, but may have been delivered anyway
}

// GiveUpAnswer reports that the wait for a response to Msg has timed out.
type GiveUpAnswer struct{ Msg uint64 }

// Release tells the host that it may free the content of a posted message.
type Release struct{ Msg uint64 }

// Signal sends a signed WebRTC signalling message to Peer.
type Signal struct {
	Peer      address.Address
	Kind      string // "refuse", "bye", "list" or "restart"
	Attempt   uint64
	Addresses []address.Address // local names; only for Kind "list"
}

// DialPeer asks the host to create a peer connection and send its offer (routing steps 18-22 in
// docs/designs.md). If Stub already exists, the host resends the offer.
type DialPeer struct {
	Stub    uint64
	Peer    address.Address
	Attempt uint64
}

// AnswerPeer asks the host to create a peer connection and answer the offer of Attempt. If Stub already exists, the
// host resends the answer.
type AnswerPeer struct {
	Stub    uint64
	Peer    address.Address
	Attempt uint64
}

// RestartPeer asks the host for an ICE restart of a peer connection. If the host has already restarted ICE for this
// Generation or a later one, it only resends the offer, provided that the offer is still unanswered.
type RestartPeer struct{ Stub, Generation uint64 }

// ReasonBlocked is the Reason of a Routed for an incoming message that the policy has refused. The core reports each
// such message, even with Config.Quiet.
const ReasonBlocked = "blocked"

// Routed reports that the route from From to To is new or has changed.
type Routed struct {
	From, To address.Address
	By       string // "local", "session", "node" or "none"
	Stub     uint64
	Peer     address.Address
	Reason   string
	Steps    []uint8 // routing steps (docs/designs.md)
}

// PathChanged reports that a session prefers a different path.
type PathChanged struct {
	Peer    address.Address
	Session uint64
	Stub    uint64
	Path    string
	Reason  string
}

// SessionReset reports that this runtime's outgoing stream to Peer was reset. With the Reason session.Outdated, it
// reports a peer whose messages are refused because its release is too old.
type SessionReset struct {
	Peer    address.Address
	Session uint64
	Doubt   uint64 // number of messages that may or may not have been delivered
	Reason  string
}

// Gap reports that the incoming stream from Peer was reset, so messages may be missing.
type Gap struct {
	Peer    address.Address
	Session uint64
}

// PresenceChanged reports that Peer has gone offline or has come back. A peer is offline if the node does not know it
// and no data channel to it responds.
type PresenceChanged struct {
	Peer   address.Address
	Status string // "disconnected" or "live"
	Reason string
}

// Explained answers ExplanationAsked.
type Explained struct {
	Job    uint64
	By     string
	Stub   uint64
	Peer   address.Address
	Path   string
	Reason string
	Steps  []uint8
}

// AskApplication requests a decision that the policy leaves to the application. The host answers with
// ApplicationAnswered.
type AskApplication struct {
	Job      uint64
	Question string // "message" or "path"
	From, To address.Address
	Peer     address.Address // for a path question, the runtime that the message goes to
}

// PolicyTaken answers PolicyGiven.
type PolicyTaken struct {
	Job     uint64
	Problem string // what is wrong with the new rules, and where; if it is set, the previous rules stay in force
}

// CopyJudged answers CopyReceived.
type CopyJudged struct {
	Job      uint64
	Decision string // "yes", "no" or Undecided
}

// Undecided means that the application has been asked. The host repeats its CopyReceived later.
const Undecided = "ask"

// SessionStats answers StatsAsked for one session.
type SessionStats struct {
	Job, Session   uint64
	Peer           address.Address
	Stub           uint64
	Lane           string
	Path           string // "relay" or "direct"
	RTT            uint64 // round-trip time in ms; 0 if not measured
	Acknowledged   uint64 // messages that the peer has acknowledged
	Resent         uint64 // chunks retransmitted
	Repeated       uint64 // duplicate chunks received
	Queued         int    // bytes that have no sequence number yet
	Unacknowledged int    // bytes that have a sequence number and await acknowledgement
}

// Stats ends the answer to StatsAsked.
type Stats struct {
	Job     uint64
	Dropped uint64 // received frames that were unusable
}

// Wake asks the host to send TimePassed at the time At. It replaces the previous Wake. An At of 0 cancels the timer.
type Wake struct{ At Instant }

func (*DeployNodeStub) effect()     {}
func (*ConnectStub) effect()        {}
func (*CloseStub) effect()          {}
func (*Subscribe) effect()          {}
func (*Unsubscribe) effect()        {}
func (*RegisterEndpoint) effect()   {}
func (*RefuseEndpoint) effect()     {}
func (*RefreshEndpoint) effect()    {}
func (*UnregisterEndpoint) effect() {}
func (*QueryRegistry) effect()      {}
func (*NameHandle) effect()         {}
func (*Transmit) effect()           {}
func (*Forward) effect()            {}
func (*Hold) effect()               {}
func (*Drop) effect()               {}
func (*Deliver) effect()            {}
func (*Discard) effect()            {}
func (*Settle) effect()             {}
func (*GiveUpAnswer) effect()       {}
func (*Release) effect()            {}
func (*Signal) effect()             {}
func (*DialPeer) effect()           {}
func (*AnswerPeer) effect()         {}
func (*RestartPeer) effect()        {}
func (*Routed) effect()             {}
func (*PathChanged) effect()        {}
func (*SessionReset) effect()       {}
func (*Gap) effect()                {}
func (*PresenceChanged) effect()    {}
func (*Explained) effect()          {}
func (*AskApplication) effect()     {}
func (*CopyJudged) effect()         {}
func (*PolicyTaken) effect()        {}
func (*SessionStats) effect()       {}
func (*Stats) effect()              {}
func (*Wake) effect()               {}
