// Package native serves a node's queues and topics to hyroute clients (docs/internals/protocol.md, "Requests for queues
// and topics"). The node runs a runtime of its own, with an endpoint that receives the requests. The session with that
// runtime ensures that each request is served exactly once, even if the connection breaks meanwhile.
//
// [Service] is the entry point. It runs each client's requests in order on a serial task queue, which the code calls
// the client's task queue. Only that queue changes the client's state and starts or stops its consumers. Service.mu
// guards the table of clients. The broker calls consumer.Deliver from other goroutines, so consumer.mu guards a
// consumer's deliveries and credit. Code that holds consumer.mu must not make broker calls that could deliver a
// message.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package native
