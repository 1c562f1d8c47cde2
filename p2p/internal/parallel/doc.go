// Package parallel has the decisions behind parallel connections to one peer, without I/O or clocks
// (docs/internals/parallel-connections.md). [Trials] decides how many connections there are, [Scheduler] spreads the
// pieces of large frames over them, and [Reassembly] puts the frames together again.
//
// web/src/transport/parallel has the same logic and values. No type here is safe for concurrent use.
package parallel
