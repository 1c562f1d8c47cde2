// Package convert translates between AMQP messages and the broker's messages, following the table in
// interop/README.md.
// Decode converts an incoming message, and Encode an outgoing one. A message that arrives over AMQP keeps its encoding
// for AMQP receivers. The package has no mutable shared state.
package convert
