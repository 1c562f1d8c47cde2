package delivery

import "github.com/hyroute/hyroute/runtime/address"

// Options is the type of host.Draft.Internal.
type Options struct {
	// Lazy says that nobody waits for the outcome, so the acknowledgement may be piggybacked on other traffic, and
	// delayed by up to 250 ms.
	Lazy bool
	// Sliding makes the deadline, and the wait for an answer, count from the last progress of what the message waits
	// behind. The sender must limit the bytes of such messages, because a receiver that trickles keeps them alive.
	Sliding bool
	// Automatic says that the application has no part in the message, which so reveals no IP address to its receiver.
	Automatic bool
	// More says that another message follows at once, so both can share a step of the core.
	More bool
	// Queued leaves the message to the runtime's own goroutine even if that is idle, so that it shares a step with the
	// messages that the sender may post next.
	Queued bool
	// From and To, unless both are zero, are the draft's addresses, already parsed.
	From, To address.Address
	// Left, if set, is called on the runtime's loop whenever a part of the message is first sent in a session. whole
	// is true for the last part.
	Left func(whole bool)
	// Done, if set, receives the outcome, so that no goroutine has to wait for it. It runs on the runtime's loop, and
	// must not block.
	Done func(error)
}
