// Package queues is the client of the node's queues and topics (docs/internals/queue-protocol.md).
//
// A Client is the layer of one runtime. It sends requests to the node and retries them across node restarts. A Consumer
// receives deliveries at its own endpoint, runs the handler, and accepts or returns each delivery. Handlers run in the
// endpoint's listener, or in a workerPool if Concurrency is above 1. Each Consumer has a goroutine that renews its
// lease.
//
// Client.work guards the counts of operations in progress and the running deliveries of all consumers. lease,
// workerPool and returnedGroups have their own locks.
package queues
