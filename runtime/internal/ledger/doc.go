// Package ledger provides Ledger, a table keyed by sequential IDs such as those of messages, deliveries and sessions. A
// Go map would spend most of its time hashing in WebAssembly, which has no wide multiplication, and its iteration order
// must not influence the core. A Ledger is not safe for concurrent use.
package ledger
