// Package tunnel carries client connections from any node to the queue owner over core NATS, so that nodes need no
// route to each other but NATS.
//
// A Link joins two nodes and multiplexes streams. Each stream has a window, so a slow client holds up nobody else. Core
// NATS can lose messages: a gap in the numbering, or silence, ends the link, and its clients connect again.
//
// A node calls Dial and then Link.Forward for each client; the queue owner calls Listen. The NATS subscription's
// goroutine receives all frames of a link, and never waits for a client. Each Link has a keep-alive goroutine. Link.mu
// guards sending and the link's window, and stream.mu a stream's unread input.
package tunnel
