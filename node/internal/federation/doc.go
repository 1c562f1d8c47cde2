// Package federation gives a node's clients access to the queues and topics of peer nodes. The node is a client of each
// peer's native queue service, and logs in there with its own key.
//
// [Broker] wraps the local broker, and passes operations on remote destinations to a peer. Each peer has a forwarder,
// which sends messages in order, and on a durable node an outbox, which stores them until the peer has answered.
// A consumer or a browser fetches messages from a peer for one local client.
//
// forwarder.mu guards a forwarder's queue. While that queue is not empty, one goroutine collects the answers and calls
// the completion callbacks without the lock. Each consumer and browser has its own goroutine for requests to the peer.
// outlet.mu guards their credit and deliveries, and is held during calls to the broker.Receiver.
package federation
