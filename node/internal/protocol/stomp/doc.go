// Package stomp is the broker's front end for STOMP 1.0, 1.1 and 1.2, over TCP or WebSocket. Server serves a client;
// Frame and Reader encode and decode the wire format.
//
// The goroutine that calls Server.Serve reads and handles the client's frames, and owns the connection's state. A
// writer goroutine encodes and writes the output. The broker calls subscription.Deliver from other goroutines, so
// subscription.mu guards the unacknowledged messages. connection.subscriptionsMu lets a permission change inspect the
// subscriptions from another goroutine.
package stomp
