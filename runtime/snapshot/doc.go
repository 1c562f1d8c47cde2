// Package snapshot serializes the core's state. A Codec either writes or reads, so each type has one function for both
// directions, and the two cannot disagree. Seal and Unseal add and verify a checksum. A Series writes only the parts
// that have changed, and Open joins them again. A Codec is not safe for concurrent use.
//
// Methods with many call sites are not inlined, which keeps the WebAssembly module small.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package snapshot
