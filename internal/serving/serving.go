package serving

import "github.com/hyroute/hyroute/runtime/address"

// Estimates of memory, in bytes.
const (
	// SessionCost covers one session, with its share of the peer's paths.
	SessionCost = 3 << 10
	// DepartedCost covers the rest of what a departed peer leaves in the node: keys, handles, a route and a login.
	DepartedCost = 6 << 10
)

// Hooks connect a runtime to its node. They run on the runtime's loop, and must not block.
type Hooks struct {
	// Prepaid reports whether a lane's sessions with connected peers are left out of Charge.
	Prepaid func(lane string) bool
	// Charge counts a change in the bytes of the sessions with connected peers, and in those of departed peers.
	Charge func(live, departed int)
	// Excess returns how many bytes of departed peers the runtime should free.
	Excess func() int
	// Presence, if set, learns of every peer that leaves or returns. host.Runtime.Events may skip some.
	Presence func(peer string, live bool)
	// Outdated, if set, learns of a peer whose release is too old. The runtime does not answer that peer.
	Outdated func(peer address.Address)
}
