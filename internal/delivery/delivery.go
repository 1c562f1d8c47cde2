package delivery

import "github.com/hyroute/hyroute/runtime/address"

// Options can be used as the Value of a host.Draft or of a reply. They wrap the actual value.
type Options struct {
	Value any
	// Lazy says that nobody waits for the outcome, so the acknowledgement may be piggybacked on other traffic, and
	// delayed by up to 250 ms.
	Lazy bool
	// Sliding makes the deadline, and the wait for an answer, count from the last progress of what the message waits
	// behind. The sender must limit the bytes of such messages, because a receiver that trickles keeps them alive.
	Sliding bool
	// More says that another message follows at once, so both can share a step of the core.
	More bool
	// From and To, unless both are zero, are the draft's addresses, already parsed.
	From, To address.Address
	// Lane replaces the draft's lane. It is for replies, which have no draft.
	Lane string
	// Left, if set, is called on the runtime's loop whenever a part of the message is first sent in a session. whole
	// is true for the last part.
	Left func(whole bool)
	// Done, if set, receives the outcome, so that no goroutine has to wait for it. It runs on the runtime's loop, and
	// must not block.
	Done func(error)
}
