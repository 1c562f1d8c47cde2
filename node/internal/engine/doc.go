// Package engine defines a node's registry storage and message bus. An [Engine] combines a [Store] of registry entries
// with a [Bus] that delivers JSON messages to the subscribers of an address. It is unrelated to runtime/engine.
//
// [Memory] is the implementation for a single node. It has one lock for the bus and one for the store, and calls
// receivers on the publisher's goroutine. Package enginetest is the conformance test for other implementations.
package engine
