// Package machine gives the host one interface, [Machine], to the two forms of the core. [Linked] runs package engine
// as native Go code, and [Module] runs the WebAssembly build under wazero. Both return the same effects for the same
// events, and each can restore the other's snapshots.
//
// A Machine has no lock: the goroutine that owns the host's loop is its only user. Compiled modules are shared within
// the process, in a cache that codesMu guards. A module keeps a journal of its input in memory, from which it rebuilds
// its state after a trap.
package machine
