// Package typelist encodes the types of a message's properties in one text header, as in "count=int,urgent=boolean".
// STOMP and MQTT use it, because their headers are all strings. Names are percent-encoded. The package has no state.
package typelist
