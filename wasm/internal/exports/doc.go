// Package exports declares the WebAssembly module's exports, as wasm/ABI.md specifies them. They pass pointers and
// lengths to one global door.Port, which needs no lock because an instance has one thread. On platforms other than
// wasip1 the package is empty.
package exports
