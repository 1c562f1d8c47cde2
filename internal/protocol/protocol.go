// Package protocol has the number by which clients, nodes and the members of a cluster tell whether they can work
// together (docs/upgrading.md). web/src/transport/node-features.ts has the same number.
//
// Raise Number when the wire changes. If serving an older number would take a second code path, raise Oldest too, and
// delete what has a comment with that number, such as protocol(1).
package protocol

import "fmt"

const (
	// Number is the protocol of this build. A client refuses a node with a lower one.
	Number = 2
	// Oldest is the lowest protocol of the clients and members that a node serves. Release 0.9.0 has protocol 1.
	Oldest = 1

	oldestRelease = "0.9.0"
)

// These explain a refusal, and give the upgrade step.
const (
	OldClient = "this client is older than hyroute " + oldestRelease + ", which the node needs; upgrade the client"
	OldMember = "a member of the cluster is older than hyroute " + oldestRelease + "; upgrade the cluster to " +
		oldestRelease + " first, or stop all members and start them on the new release"
)

// OldPeer explains why the messages of another runtime are refused.
func OldPeer(runtime string) string {
	return "refusing " + runtime + ", which is older than hyroute " + oldestRelease + "; upgrade that program"
}

// OldNode explains why a client refuses the node at a URL.
func OldNode(url string) string {
	return fmt.Sprintf("the node at %s is older than this client, which needs protocol %d; upgrade the node first",
		url, Number)
}
