// Package nonblocking reduces the cost of small messages on a TCP connection. With a Writer, a goroutine that must not
// block can write a single message itself, which is much faster than waking a writer goroutine. NewReader reduces the
// CPU time of small reads. Both rely on package net keeping every socket in non-blocking mode.
//
// The package has no locks. The owner of a connection must serialize its writes, and its reads.
package nonblocking
