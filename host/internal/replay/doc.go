// Package replay recovers the state of the core from a store's journal, whichever version of hyroute wrote it.
//
// A journal holds the core's inputs. A core with different logic may number, acknowledge or settle messages differently
// for the same inputs, and its state would then contradict what peers have seen. So every step carries a checksum of
// its effects, and a replay counts only if it reproduces them all. If the current core does not, the journal goes to
// the archived core of an earlier release, which reduces it to a snapshot that the current core can migrate.
//
// Run is the entry point. The package keeps no mutable state between calls.
package replay
