// Package mesh connects the nodes of a cluster over core NATS. Each pair has an ordered stream of records that
// survives lost NATS messages, and ends when either side falls silent. It does not wait for JetStream, so it keeps
// working during elections (docs/cluster.md).
//
// A Mesh has a Peer for each stream. Tables replicate each node's keys and values, and Calls are requests with replies.
// The quorum type decides whether the node is cut off, and the service type whether it must go out of service in a
// partial partition. The clocks type finds out whether the node's clock is wrong.
//
// Mesh.mu is held while a packet or a tick is handled, so record handlers run one at a time and must not block. One
// goroutine sends beacons, one runs the ticks, and each Peer has one that sends its packets. Each sendBuffer and each
// Table has its own lock, so sending does not need Mesh.mu.
package mesh
