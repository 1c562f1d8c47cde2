// Package stubs defines the transport interface of a runtime and implements the transport to a node. "Stub" is
// reTHINK's word for a transport.
//
// A [Stub] sends session frames and reports each [Event] to a callback, the sink. The core makes the routing decisions:
// when to reconnect, which stub carries a frame, and what an answer means. Package internal/testbed/stubtest is the conformance
// suite for any Stub.
//
// [Node] is the Stub for the node of one domain (docs/internals/protocol.md). It logs in over a WebSocket, sends
// requests to the registry and the subscription manager, and wraps frames in relay envelopes, optionally encrypted end
// to end. A Node outlives its connections. Each connection is a link, which has a [Socket], a send queue and a watchdog
// that detects a dead socket.
//
// # Goroutines and locks
//
// The goroutine of Node.run dials, then reads from the socket and reports most events. Each link adds a goroutine for
// the queue's writer, one for the watchdog and, if the login token needs refreshing, one for the refresher. Two more
// last until Close: one polls for network changes, and one rotates prekeys if encryption is on.
//
//   - Node.mu guards the connection state. It is never held while the sink runs.
//   - Node.emitting is held while the sink runs, which serializes the events. [Event] lists the exceptions.
//   - Node.encryption guards the keys. It is taken before Node.mu and queue.mu.
//   - queue.mu guards the send queue. It is taken before wire.out, which serializes writes to the TCP connection.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package stubs
