// Package session delivers messages between two runtimes once and in order, over paths that may appear, disappear, and
// lose, repeat or reorder frames. docs/internals/session.md describes the protocol; comments cite it as session.md.
//
// A [Table] holds the sessions of one runtime, grouped by peer. A [Session] is one message stream in each direction. A
// path is one way to reach a peer: a relay through a node, or a WebRTC data channel. Correctness depends only on
// numbered chunks and their acknowledgements (rules.go, receive.go, numbering.go). The state of the paths decides only
// where and when to send (path.go, pump.go).
//
// A Table is a deterministic state machine without I/O, clock, goroutines or locks. Its owner, runtime/engine, must not
// call it concurrently. In each step the owner calls Advance, reports events, calls Flush and carries out the Actions.
// Times are in milliseconds. The host keeps the payloads; this package knows only their IDs and sizes.
//
// # Terms
//
// A chunk is a numbered piece of a stream: part of a message, or a DEF, REFUSE or TAKEN control record. A tombstone is
// a chunk whose message was given up; it keeps its number. There are two cumulative acknowledgements: "seen" covers the
// chunks that have arrived, and "done" the messages that were handled or refused. A message is "taken" when the
// receiver's listeners have handled it, and "settled" when its sender has been given the outcome.
//
// An incarnation identifies one send stream, and changes with each reset or restore. A run is
// one execution of a program. A long frame carries a hello with both sides' incarnations; a short frame carries only a
// tag of them. A stub is one of the host's transports, identified by a number.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package session
