// Package pacing measures one direction of a WebSocket, and limits its bytes in flight to what the link moves soon.
// The node and the Go client use it (docs/internals/flow-control.md).
//
// The limit follows the measured delay, because a socket's buffer shows only the first queue. The long ones are in the
// kernel, a router or the node.
package pacing
