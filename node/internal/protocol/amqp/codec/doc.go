// Package codec reads and writes the AMQP 1.0 wire format. A Value is a view of one encoded value, a Composite is a
// performative or another described list, and Frame and Message are views of a frame and a message. Views point into
// their input. The package has no mutable shared state.
//
// Input is validated in place, without allocating, before anything is decoded from it. A size, count or nesting depth
// that a client claims therefore costs no memory.
package codec
