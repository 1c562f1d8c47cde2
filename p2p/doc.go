// Package p2p implements the direct transport: a WebRTC data channel to another runtime, and the signed signalling
// messages ("signals") that set it up through a node (docs/internals/frames.md, Signals).
//
// Each runtime has one [Endpoint]. It verifies incoming signals, buffers offers and ICE candidates until the core
// decides what to do with them, and creates a [Stub] for each connection attempt. The core decides whether to offer,
// answer or give up, and whether a path is alive. A silent path may recover, so a Stub's own timeouts are long.
//
// Bulk data may open extra connections to a peer (docs/internals/parallel-connections.md). Each is a Stub of its own,
// which belongs to the first one and is unknown to the core.
//
// # Goroutines and locks
//
// The goroutine of Stub.run owns the peer connection. Other goroutines, including pion's callbacks, queue work for it
// with Stub.do. A second goroutine reads from the data channel. Transmit writes on the caller's goroutine.
//
//   - Endpoint.mu guards the ICE servers and the tables of stubs, failures and buffered signals.
//   - Stub.mu guards the work queue and the sending side of the channel, and on a first connection that of its extra
//     ones. Blocked, Writable and Parallel are reported under it.
//   - Stub.emitting serializes all other events.
//   - observer.mu guards the data for diagnosing a failed attempt.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package p2p
