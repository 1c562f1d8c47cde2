package host

import "strings"

// A Code is the stable cause of an Error. docs/errors.md explains each.
type Code string

// Codes of routing and delivery failures.
const (
	UnknownSender      Code = "unknown-sender"
	NoListener         Code = "no-listener"
	NotFound           Code = "not-found"
	NotBound           Code = "not-bound"
	Refused            Code = "refused"
	NoMessageNode      Code = "no-message-node"
	NoSuchRuntime      Code = "no-such-runtime"
	NoAnswer           Code = "no-answer"
	Expired            Code = "expired"
	TooMany            Code = "too-many"
	TooBig             Code = "too-big"
	Closed             Code = "closed"
	SessionReset       Code = "session-reset"
	Superseded         Code = "superseded"
	UnsupportedAddress Code = "unsupported-address"
	UnsupportedPayload Code = "unsupported-payload"
	NoPeerConnection   Code = "no-peer-connection"
	NotEncrypted       Code = "not-encrypted"
	PinMismatch        Code = "pin-mismatch"
	ReceiverFull       Code = "receiver-full"
	ListenerFailed     Code = "listener-failed"
)

// Codes of invalid calls and other failures.
const (
	BadAddress Code = "bad-address" // malformed, or already registered by this runtime
	BadOption  Code = "bad-option"
	Cancelled  Code = "cancelled" // the caller's context ended
	NameTaken  Code = "name-taken"
	Broken     Code = "module" // the routing core failed
	NotStored  Code = "store"  // Options.Store cannot be used

	Deadlock     Code = "deadlock"     // listeners wait for each other's replies, or a send holds up a loop
	Unauthorized Code = "unauthorized" // the login was refused or has ended
	Declined     Code = "declined"     // the receiver refused a stream
	Interrupted  Code = "interrupted"  // a stream ended before it was complete
)

var codeDescriptions = map[Code]string{
	UnknownSender:      "the sender's address is not registered here",
	NoListener:         "no listener at this address",
	NotFound:           "the address is not registered",
	NotBound:           "the sender's address is not registered to this runtime",
	Refused:            "refused by a policy or by the node's messaging rules",
	NoMessageNode:      "cannot reach the node",
	NoSuchRuntime:      "the receiving runtime is not connected",
	NoAnswer:           "no reply arrived in time",
	Expired:            "the deadline passed",
	TooMany:            "a limit was reached",
	TooBig:             "the message is too big",
	Closed:             "the runtime or endpoint is closed",
	SessionReset:       "the peer restarted without its session state",
	Superseded:         "another program connected with the same key",
	UnsupportedAddress: "this kind of address cannot be used here",
	UnsupportedPayload: "unsupported value",
	NoPeerConnection:   "the policy requires a direct connection, and there is none",
	NotEncrypted:       "encryption is required, and the other side, the node or this kind of address lacks it",
	PinMismatch:        "the node says that the name belongs to another runtime than the pinned one",
	ReceiverFull:       "the receiver has reached its limit of peers and lanes; try again later",
	ListenerFailed:     "the receiver's listener threw, or had not finished when its runtime closed",
	NameTaken:          "the name is in use by another runtime",
	Cancelled:          "the call was cancelled",
	Broken:             "the core failed",
	NotStored:          "the store cannot be used",
	Deadlock:           "listeners are waiting for each other",
}

// An Error is the failure of a call. Branch on its Code and Reason, because the text may change.
type Error struct {
	Code   Code
	Maybe  bool     // the message may have been delivered anyway
	To     string   // the recipient's address, if any
	Answer *Message // the response, if a request got a code of 400 or above
	Err    error    // the cause, if any
	Reason string   // the specific cause, if the code has several, such as "queue-full"
}

// Error says what failed, why, and whether the message may have arrived.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString("host: ")
	if e.To != "" {
		b.WriteString(e.To + ": ")
	}
	b.WriteString(string(e.Code))
	// Some codes have many causes, and a general meaning beside the actual one would mislead.
	manyCauses := e.Code == Refused || e.Code == TooMany || e.Code == UnsupportedAddress || e.Reason != ""
	if meaning := codeDescriptions[e.Code]; meaning != "" && (!manyCauses || e.Err == nil) {
		b.WriteString(": " + meaning)
	}
	if e.Err != nil {
		b.WriteString(": " + strings.TrimPrefix(e.Err.Error(), "stubs: "))
	}
	if e.Maybe {
		b.WriteString(" (it may have been delivered)")
	}
	return b.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is matches a target *Error of the same code, so that errors.Is(err, &Error{Code: NotFound}) works. A Reason in the
// target must match too. A target with To or Err set does not match.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code && other.To == "" && other.Err == nil &&
		(other.Reason == "" || other.Reason == e.Reason)
}
