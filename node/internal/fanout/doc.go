// Package fanout writes the packets of room feeds straight to the members' sockets, and returns the members' reports
// (docs/internals/room-protocol.md, Feeds on the socket). In a cluster it sends each record to another node once, and
// that node makes the copies.
//
// Delivery is best effort. Package rooms decides what a packet contains, and repeats in the member's session whatever
// is refused or not reported.
package fanout
