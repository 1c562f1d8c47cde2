// Package lease elects the node that owns a domain's queues, by compare-and-set on one JetStream key.
//
// The holder renews the key and also announces itself over core NATS. Others take over only when both have stopped, so
// an election inside JetStream does not cost a healthy holder its lease. No clocks are compared. For a moment two nodes
// can each believe that they hold the lease: the journal's fence, not this package, keeps the data safe.
//
// Acquire returns a Term, which has one goroutine that renews the key and one that announces the holder. Open starts a
// goroutine that counts the holder's silence. view.mu guards what the node knows of the holder.
package lease
