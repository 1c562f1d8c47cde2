// Package format reads and writes the WebAssembly binary format: the Sections of a module, LEB128 numbers, and the
// Instructions that Go's compiler emits.
package format
