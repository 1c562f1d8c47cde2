// Package frame encodes and decodes the two binary formats: the relay Envelope between a runtime and its node
// (docs/internals/protocol.md, Relay envelope), and the Header of a session frame between two runtimes
// (docs/internals/frames.md).
//
// The package keeps no state and never allocates for payloads. A session frame is a header followed by payload bytes,
// which only the hosts handle.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package frame
