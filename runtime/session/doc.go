// Package session delivers messages between two runtimes once and in order, over paths that may appear, disappear, and
// lose, repeat or reorder frames. docs/internals/session.md describes the protocol; comments cite it as session.md.
//
// A [Table] holds the sessions of one runtime, grouped by peer. A [Session] is one message stream in each direction. A
// path is one way to reach a peer: a relay through a node, or a WebRTC data channel. Correctness depends only on
// numbered chunks and their acknowledgements. The state of the paths decides only where and when to send.
//
// A Session has four parts. Each of the first three uses only those before it.
//
//   - The handshake knows the incarnations of both sides, and what the peer offers (handshake.go).
//   - The sendHalf turns messages into numbered chunks, and gives each message its outcome (send.go).
//   - The receiveHalf turns the peer's chunks back into messages, and acknowledges them (receive.go).
//   - The transmitter puts chunks on paths, and repeats lost ones (transmitter.go).
//
// A path has what both kinds share. It is a field of a relayPath or of a channelPath, which has the rest.
//
// Peers, paths and sessions never get the Table. They get an env (env.go), which does not lead to the table's indexes.
//
// To follow a message, read Session.post, transmitter.sendChunks and Session.receive.
//
// A Table is a deterministic state machine without I/O, clock, goroutines or locks. Its owner, runtime/engine, must not
// call it concurrently. In each step the owner calls Advance, reports events, calls Flush and carries out the Actions.
// Times are in milliseconds. The host keeps the payloads; this package knows only their IDs and sizes.
//
// # Terms
//
// A chunk is a numbered piece of a stream: part of a message, or a DEF, REFUSE or TAKEN control record. A flow is a
// pair of sender and receiver addresses, to which a DEF gives a short index. A tombstone is a chunk whose message was
// given up; it keeps its number. A lane is a name that the application chooses, to get a separate session with its own
// order.
//
// There are two cumulative acknowledgements: "seen" covers the chunks that have arrived, and "done" the messages that
// were handled or refused. A chunk is "unseen" until seen covers it. A message is "taken" when the receiver's listeners
// have handled it, and "settled" when its sender has been given the outcome. A chunk's "cost" is what it counts against
// a window: its payload plus chunkCost.
//
// An incarnation identifies one send stream, and changes with each reset or restore. A run is one execution of a
// program. A long frame carries a hello with both sides' incarnations; a short frame carries only a tag, which is a
// hash of them.
//
// A stub is one of the host's transports, identified by a number. A path's lease is the time after an answered PING for
// which the path is trusted. When the lease ends, the path is "in doubt"; after a longer silence it is "held down", and
// carries only PINGs. A NOTICE is a node's report that it did not forward a frame; that frame is "returned".
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package session
