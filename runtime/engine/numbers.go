package engine

import (
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
)

// Numbers holds the timeouts and limits of the core. Durations are in milliseconds, except Expires.
type Numbers struct {
	Deadline      uint64 // default time allowed for delivering a message
	Read          uint64 // timeout of a request to a node
	Probe         uint64 // timeout of the liveness probe that is sent to a node after a network change
	Late          uint64 // how long a message that expired in flight is assumed to be able to arrive
	Connect       uint64 // timeout for setting up a direct connection, and for an ICE restart
	Offer         uint64 // initial delay before an offer or an ICE restart request is resent; doubles
	Answer        uint64 // timeout of a policy question to the application, and duration of the resulting denial
	Again         uint64 // initial delay before a failed lookup or registration is retried; doubles
	AgainMost     uint64 // upper limit of the Again delay
	Reconnect     uint64 // initial delay before a node stub reconnects; doubles, with full jitter
	ReconnectMax  uint64 // upper limit of the Reconnect delay
	Soon          uint64 // for this long after a disconnect, the node is assumed to be restarting
	ReconnectSoon uint64 // upper limit of the Reconnect delay during the Soon period
	Settled       uint64 // a node connection that lasts this long resets the Reconnect delay
	Return        uint64 // grace period after a restart, for listeners to register and for peers to reconnect
	Expires       uint64 // requested lifetime of a registry entry, in seconds
	Hold          uint64 // initial delay before a failed direct connection is retried; doubles
	HoldMost      uint64 // upper limit of the Hold delay; a connection that lasts this long resets the delay
	Restart       uint64 // minimum time since the last ICE restart before a peer may request another
	Refused       uint64 // delay before the next attempt after a direct connection was refused
	Connections   int    // maximum number of direct connections, including attempts
	PerMinute     int    // maximum number of incoming offers accepted per minute
	Peerings      int    // maximum number of peers whose connection history is remembered
	Waiting       int    // maximum number of messages to one address in one sendQueue
	WaitingBytes  int    // maximum total size of the messages to one address in one sendQueue
	Lookups       int    // maximum number of concurrent registry lookups for outgoing messages
	Queries       int    // maximum number of unanswered registry queries to one node
	Claims        int    // maximum number of unconfirmed sender names of one peer
	Inquiries     int    // maximum number of open policy questions to the application
	Handed        int    // maximum number of unacknowledged local and plain messages at one listener
	Endpoints     int    // maximum number of local endpoints
	Listed        int    // maximum number of names advertised to a peer, or prefetched from a peer's list
	Moves         int    // maximum number of times that a message follows its recipient to another runtime
	Flows         int    // maximum number of routing decisions remembered in order to report only changes
	Resolver      resolver.Numbers
	Session       session.Numbers
}

// DefaultNumbers returns the default timeouts and limits.
func DefaultNumbers() Numbers {
	return Numbers{
		Deadline: 30_000, Read: 5000, Probe: 10_000, Late: 60_000, Connect: 15_000, Offer: 1000, Answer: 60_000,
		Again: 2000, AgainMost: 10_000,
		Reconnect: 500, ReconnectMax: 20_000, Soon: 30_000, ReconnectSoon: 2000, Settled: 5000, Return: 5000,
		Expires: 3600,
		Hold:    1000, HoldMost: 60_000, Restart: 5000, Refused: 60_000, Connections: 64, PerMinute: 10,
		Peerings: 20_000,
		Waiting:  16_384, WaitingBytes: 4 << 20, Lookups: 10_000, Queries: 500, Claims: 4096,
		Inquiries: 1000, Handed: 10_000, Endpoints: 100_000, Listed: 16, Moves: 2, Flows: 1024,
		Resolver: resolver.DefaultNumbers(), Session: session.DefaultNumbers(),
	}
}
