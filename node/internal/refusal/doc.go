// Package refusal holds the error answers of the node's client protocol (docs/internals/protocol.md). Each is an
// [Error]. The package keeps no state.
package refusal
