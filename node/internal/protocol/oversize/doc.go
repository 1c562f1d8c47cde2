// Package oversize describes a message that is too large for one receiver, in the same way for every protocol. A
// consumer passes the Reason to broker.Delivery.TooLarge; a client that browses a queue gets a Placeholder. The package
// has no state.
package oversize
