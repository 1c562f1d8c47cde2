// Package address parses the addresses that messages are sent to, and the names of queues and topics.
//
// An Address is parsed once, where it enters the program, and is an immutable, comparable value from then on. Its Class
// chooses among the routing steps 4-8 and 25 (docs/designs.md).
//
// A Destination is a queue or topic. A Dialect parses destinations as one protocol writes them, and a Syntax matches
// names against wildcard patterns. The package has no mutable state.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package address
