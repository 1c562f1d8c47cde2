// Package feedwire encodes and encrypts the packets of a room's feed that a node writes straight to a member's socket,
// and the member's reports (docs/internals/room-protocol.md, Feeds on the socket).
package feedwire
