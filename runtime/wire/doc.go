// Package wire encodes and decodes the core's events and effects in the two forms that wasm/ABI.md specifies. The
// Append functions and Decoder handle the text form, which has one line per event or effect. Packer and Unpacker handle
// the packed binary form. Each Decoder, Packer and Unpacker must be used by one goroutine at a time.
//
// In the text form, every value has exactly one encoding. Decoding returns the value that was encoded, and encoding
// reproduces any accepted line byte for byte, except that addresses are canonicalized. Any other line is rejected with
// an *Error that names the line, verb and key. The field list of each type appears once, in events.go or effects.go,
// and drives both directions.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package wire
