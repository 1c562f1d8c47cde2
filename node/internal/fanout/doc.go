// Package fanout writes the packets of feeds straight to the clients' sockets, and returns the clients' reports
// (docs/internals/feeds.md). In a cluster it sends each record to another node once, and
// that node makes the copies.
//
// Delivery is best effort. Package feed decides what a packet contains, and repeats in the client's session whatever
// is refused or not reported.
package fanout
