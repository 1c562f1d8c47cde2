package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
)

// An Event tells the core what has happened. Event names are in the past tense. wasm/ABI.md lists all events.
type Event interface{ event() }

// EndpointRegistered reports that the application has added a listener at Address.
type EndpointRegistered struct{ Address address.Address }

// EndpointUnregistered reports that the application has removed the listener at Address.
type EndpointUnregistered struct{ Address address.Address }

// Wish is the sender's path preference: whether a message may use a direct connection.
type Wish uint8

// WishDefault leaves the choice of path to the policy. WishNever keeps the message off direct connections.
const (
	WishDefault Wish = iota
	WishNever
)

// MessagePosted submits a message for sending. The host keeps the content until the core emits Release.
type MessagePosted struct {
	Msg      uint64 // message ID, chosen by the host; must not be 0 or in use
	From, To address.Address
	Size     int            // content length in bytes
	Wish     Wish           // path preference
	Deadline uint64         // time allowed for delivery, in ms from now; 0 means the default
	Answer   uint64         // time to wait for a response once the message is settled, in ms; 0 if none is expected
	Plain    bool           // send as JSON outside any session, such as the response to a plain message
	Lane     string         // order is kept only within a lane; at most frame.MaxLane bytes
	Hint     *resolver.Hint // speeds up the cache lookup of To; valid only for this Engine; may be nil
	Response bool           // the message answers a request, so it may bypass a full session window
	Lazy     bool           // nobody awaits the outcome, so the acknowledgement may be piggybacked on other traffic
	Sliding  bool           // Deadline and Answer count from the last progress of what the message waits behind
	// Automatic is set if the host sends the message without the application's doing, as it does a refusal. Such a
	// message does not entitle its recipient to a direct connection.
	Automatic bool
}

// AnswerReceived reports that a response to the request Msg has arrived.
type AnswerReceived struct {
	Msg  uint64
	More bool // the response is provisional, so the response timer restarts
}

// FrameReceived reports that a session frame has arrived.
type FrameReceived struct {
	Stub   uint64
	Handle uint64 // handle of the FORWARD that carried the frame; 0 on a direct connection
	Frame  uint64 // the host's ID for the frame, which Hold refers to
	Head   []byte // frame header, including its length prefix
	Size   int    // payload length in bytes
	User   string // the sender's user, as verified by this runtime's own node; empty if anonymous

	// Internal means that the sender runs inside a node. A reset of a session with it is not reported: the node's
	// services tell their clients what they have lost, and the sender of an HTTP call tells its caller.
	Internal bool
}

// HandleNamed reports that a NAME frame has arrived from a node. From then on, Handle stands for Runtime on that
// socket.
type HandleNamed struct {
	Stub, Handle uint64
	Runtime      address.Address
}

// NoticeReceived reports that a frame from this runtime was not relayed. The notice comes from the node or, if it
// concerns relay encryption, from the host.
type NoticeReceived struct {
	Stub, Handle uint64
	Reason       uint64
	Head         []byte
}

// JSONReceived reports that a plain message has arrived. The host keeps the message under the ID JSON until the core
// emits Deliver or Discard.
type JSONReceived struct {
	JSON, Stub uint64
	From, To   address.Address
	User       string // as in FrameReceived
}

// Status is the connection state of a stub.
type Status uint8

// The connection states of a stub. StatusFailed is final.
const (
	StatusCreated Status = iota
	StatusInProgress
	StatusLive
	StatusDisconnected
	StatusFailed
)

// StubChanged reports that the connection state of a stub has changed.
type StubChanged struct {
	Stub    uint64
	Status  Status
	Resumed bool   // the node has kept this runtime's subscriptions
	Reason  string // machine-readable cause, such as "timed-out" or "superseded"
}

// StubBlocked reports that a stub's write buffer has exceeded its high-water mark.
type StubBlocked struct{ Stub uint64 }

// StubWritable reports that a stub's write buffer has drained to its low-water mark.
type StubWritable struct{ Stub uint64 }

// StubParallel reports a change in a peer stub's use of several connections.
type StubParallel struct {
	Stub     uint64
	Parallel bool // large frames are spread over several connections
	Trying   bool // more connections may yet raise the rate of the current transfer
}

// OpenSent reports that a node stub has sent a re-open, or an open with a login token. Frames and jobs may follow it.
// Plain messages wait until the stub is live, because nobody would repeat them after a refusal.
type OpenSent struct {
	Stub     uint64
	Resuming bool // the node may have kept this runtime's subscriptions; StubChanged.Resumed then says whether it has
}

// OpenRefused reports that a node has refused the open of the stub's current socket, and so has discarded all that
// followed it. A StubChanged comes next.
type OpenRefused struct{ Stub uint64 }

// SocketMoved reports that the socket to the runtime's own node has moved part of a backlog. Sliding deadlines, and the
// timeouts of requests to a node, count from then.
type SocketMoved struct {
	Ago uint64 // ms before now
}

// RelayGranted reports the rate at which the node will relay bulk data even though a data channel works.
type RelayGranted struct {
	Stub uint64
	Rate uint64 // bytes per second; applies to the current socket only
}

// RegistryAnswered carries a node's answer to a registry or subscription request.
type RegistryAnswered struct {
	Job      uint64
	Code     uint64          // HTTP-style status code
	Runtime  address.Address // owner of the name; set only if a query found a live entry
	Sessions bool            // Runtime supports sessions
}

// RegistrationNotified reports that the registry entry of Address has changed.
type RegistrationNotified struct {
	Address address.Address
	Status  string // "live" or "disconnected"
}

// SignalReceived reports a WebRTC signalling message from Peer, whose signature the host has verified.
type SignalReceived struct {
	Peer    address.Address
	Kind    string // "offer", "refuse", "bye" or "restart"
	Attempt uint64
}

// PeerListed reports the addresses that a peer claims to own. The core uses them only to prefetch registry entries.
type PeerListed struct {
	Peer      address.Address
	Addresses []address.Address
}

// NetworkChanged reports that the host has moved to another network. Existing sockets and paths may have died silently.
type NetworkChanged struct{}

// DeliveryTaken reports that the listener has accepted a message. It is the application-level acknowledgement.
type DeliveryTaken struct {
	Delivery uint64
	// Automatic is set if the host took the message itself, and no listener did. Such a message does not entitle its
	// sender to a direct connection.
	Automatic bool
}

// DeliveryRefused reports that the listener cannot accept a message.
type DeliveryRefused struct {
	Delivery uint64
	Reason   string
}

// ExplanationAsked asks how a message would be routed. The core answers with Explained. It sends no message, but it may
// query the registry first.
type ExplanationAsked struct {
	Job      uint64
	From, To address.Address
	Wish     Wish
}

// Restored reports that the state comes from a previous run of this runtime, and that whatever happened after the state
// was stored is unknown. The host calls Restore, replays the steps stored since the snapshot, and then passes Restored
// as the first new event.
type Restored struct {
	Wall     uint64   // wall clock at this Step, in ms since 1970
	Seed     uint64   // source of all randomness from here on
	Domains  []string // this and the following fields replace those of Config, since the new host may differ
	Direct   bool
	Quiet    bool
	Resident bool
}

// PolicyGiven replaces the application's policy rules (docs/policy.md). The core answers with PolicyTaken.
type PolicyGiven struct {
	Job   uint64
	Rules string // JSON; empty removes the policy
}

// CopyReceived asks for the policy's decision on a user's message that a service of the node has copied. The core
// answers with CopyJudged.
type CopyReceived struct {
	Job      uint64
	From, To address.Address
	User     string
}

// ApplicationAnswered answers AskApplication.
type ApplicationAnswered struct {
	Job      uint64
	Decision string // "yes" or "no"; for a path question also "never", "upgrade", "wait" or "only"
}

// ClockSet sets the local time that policy rules see. Until the host sends ClockSet, the rules see UTC.
type ClockSet struct{ Local uint64 } // ms since 1970, plus the time zone offset

// StatsAsked requests the counters, and changes nothing. The core answers with one SessionStats for each session,
// followed by Stats.
type StatsAsked struct{ Job uint64 }

// Closing reports that this runtime is shutting down. The core rejects pending messages and closes all stubs.
type Closing struct{}

// TimePassed carries only the time of its Step. The host sends it when the timer requested by Wake fires.
type TimePassed struct{}

func (*EndpointRegistered) event()   {}
func (*EndpointUnregistered) event() {}
func (*MessagePosted) event()        {}
func (*AnswerReceived) event()       {}
func (*FrameReceived) event()        {}
func (*HandleNamed) event()          {}
func (*NoticeReceived) event()       {}
func (*JSONReceived) event()         {}
func (*StubChanged) event()          {}
func (*StubBlocked) event()          {}
func (*StubWritable) event()         {}
func (*StubParallel) event()         {}
func (*OpenSent) event()             {}
func (*OpenRefused) event()          {}
func (*SocketMoved) event()          {}
func (*RelayGranted) event()         {}
func (*RegistryAnswered) event()     {}
func (*RegistrationNotified) event() {}
func (*SignalReceived) event()       {}
func (*PeerListed) event()           {}
func (*NetworkChanged) event()       {}
func (*DeliveryTaken) event()        {}
func (*DeliveryRefused) event()      {}
func (*ExplanationAsked) event()     {}
func (*Restored) event()             {}
func (*PolicyGiven) event()          {}
func (*CopyReceived) event()         {}
func (*ApplicationAnswered) event()  {}
func (*ClockSet) event()             {}
func (*StatsAsked) event()           {}
func (*Closing) event()              {}
func (*TimePassed) event()           {}
