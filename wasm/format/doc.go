// Package format reads and writes the WebAssembly binary format: the Sections of a module, LEB128 numbers, and the
// Instructions that Go's compiler emits.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package format
