// Package message defines the formats of messages: the JSON Envelope between a runtime and its node
// (docs/internals/protocol.md), the Content that a session carries (docs/internals/frames.md), and the requests and
// answers for queues and topics. It keeps no state.
//
// Parse and ReadContent accept untrusted input: they are strict, limit nesting, never panic, and say which field is
// wrong. They validate a body without decoding it.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package message
