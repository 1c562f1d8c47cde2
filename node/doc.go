// Package node implements the server to which runtimes connect over WebSocket (docs/internals/protocol.md).
//
// A [Node] routes JSON messages by their address, relays session frames by their handle, hosts the registry of names,
// and serves the catalogue and static files. It never reads the payload of a session frame, and stores no messages for
// a disconnected runtime. Package server adds queues, topics and rooms through a runtime in the same process, which
// the comments here call the node's own runtime.
//
// # Main types
//
//   - A client is one WebSocket connection. Its socket and sendBuffer do the I/O, its relay forwards session frames,
//     and its router handles JSON messages.
//   - A session holds a runtime's subscriptions and allocated addresses. It outlives the client, so that the runtime
//     can re-open it on a new socket.
//   - A route records a runtime's current client, session and login. The routeTable holds all routes.
//   - In a cluster, the directory exchanges routes with the other nodes, and the forwarder sends frames and messages to
//     them.
//
// # Goroutines and locks
//
// Each client has one reader goroutine, which owns the client's relay, router and sessionControl, and adds messages
// directly to the receivers' send buffers. A writer goroutine runs only while a send buffer has data. The reader writes
// a single small frame itself if that does not block.
//
// routeTable.mu guards the routes, the directory and peerWatches. It is taken before session.mu and sendBuffer.mu.
// Relaying a frame between two local clients does not take it: the relay reads the atomic fields of the route. In a
// method's comment, "mu is held" means that the caller must hold the mu of the method's receiver.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package node
