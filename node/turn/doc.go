// Package turn is a node's TURN server (RFC 8656). It relays UDP packets between runtimes that cannot reach each other
// directly. It serves only clients with credentials from the node, and by default relays only to addresses that are
// reachable from the internet.
//
// [Start] returns a [Server], which also answers STUN. [STUN] answers STUN without relaying. The goroutines of
// pion/turn read the sockets and call into this package concurrently. The allocation counts (quota), the table of open
// relay ports (hairpin), the addresses that clients have asked (listener) and the list of the host's addresses each
// have their own lock.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package turn
