// Package native serves a node's queues and topics to hyroute clients (docs/internals/queue-protocol.md). The node runs
// a runtime of its own, with an endpoint that receives the requests. The session with that runtime ensures that each
// request is served exactly once, even if the connection breaks meanwhile.
//
// [Service] is the entry point. It runs each client's requests in order on a serial task queue, which the code calls
// the client's task queue. Only that queue changes the client's state and starts or stops its consumers. Service.mu
// guards the table of clients.
//
// A consumer's deliveries travel as messages (sessionSender) or in a feed (feedSender). The broker calls Deliver from
// other goroutines, so sessionSender.mu or topicFeeds.mu guards the deliveries and the credit. Code that holds either
// must not call the broker.
package native
