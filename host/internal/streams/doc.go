// Package streams sends and receives streams of any size (docs/internals/stream-protocol.md).
//
// A Layer holds the streams of one runtime. The sending end of a stream is an outgoing, and the receiving end is an
// Incoming. Each end has a link, which sends packets, detects a lost peer and records the outcome. Flow control is by
// credit, which the receiver grants as it reads. A Resumer lets a receiver skip the bytes that it already has.
//
// Packets are received on the runtime's loop, which must not block. Each outgoing stream has a goroutine that reads the
// source, and each incoming stream has one that runs the Handler. Layer.mu guards the table of links, and Incoming.mu
// the receive buffer. The shared state of link and outgoing is atomic.
package streams
