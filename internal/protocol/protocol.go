// Package protocol has the number by which clients, nodes and the members of a cluster tell whether they can work
// together (docs/upgrading.md). web/src/transport/node-features.ts has the same number.
//
// Raise Number when the wire changes. If serving an older number would take a second code path, raise Oldest too, and
// delete what has a comment with that number, such as protocol(1).
package protocol

const (
	// Number is the protocol of this build. A client refuses a node with a lower one.
	Number = 2
	// Oldest is the lowest protocol of the clients, members and peer nodes that a node works with.
	// Release 0.9.0 has protocol 1.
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

// Claimed returns the protocol of a handshake or an open, from its members. Releases 0.7.0 to 0.9.0 send no number and
// look the same, so the two older ones are found only by the hello of a session. protocol(1)
func Claimed(number int, recheck bool) int {
	if number == 0 && recheck {
		return 1
	}
	return number
}
