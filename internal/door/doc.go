// Package door implements the ABI of the WebAssembly module (wasm/ABI.md). A Door drives one core with encoded events
// and returns encoded effects. A Port adds the buffers that the host shares with the module. Neither is safe for
// concurrent use. The package uses no unsafe pointers and does not depend on WebAssembly, so native programs can run
// the same code.
package door
