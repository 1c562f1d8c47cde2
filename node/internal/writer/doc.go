// Package writer queues the outgoing items of a connection, so that producers never block on a slow client.
//
// A busy [Writer] has one goroutine, which encodes the items, writes them in batches, and finally closes the socket.
// That goroutine owns the encoding state and runs all callbacks, without a lock. Writer.mu guards the queue, so any
// goroutine may call Put, Wait, End and Close.
package writer
