// Package stubtest is the conformance suite for implementations of stubs.Stub. It tests what a runtime relies on: frame
// order, size limits, flow control, closing, and the absence of goroutine leaks. An implementation's test calls
// [TestStub] with a [Join] function that connects a [Pair] of stubs.
package stubtest
