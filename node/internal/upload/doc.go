// Package upload bounds the memory of large messages that clients are still sending to the node's queue service. The
// broker can refuse a message only when it is complete, and a frame does not say how long its message will be. So once
// unfinished messages use an eighth of the memory budget, their senders take turns.
//
// All connections share one [Gate], and each has its own [Meter], which only the connection's reader goroutine passes
// to the Gate. Gate.mu guards the total size and the queue of waiting senders, and is released while a sender waits.
package upload
