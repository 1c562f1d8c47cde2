// Package pacing measures one direction of a WebSocket, and limits its bytes in flight to what the link moves soon.
// The node and the Go client use it (docs/internals/flow-control.md).
package pacing
