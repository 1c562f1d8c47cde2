// Package wallclock keeps a step of the system clock from ageing stored data (docs/internals/clocks.md).
//
// A time from time.Now has a monotonic reading, which no step affects. It loses that reading when it is stored. A
// [Clock] notices steps by comparing the two clocks, and corrects the stored times that precede them. A [Recorder]
// keeps the steps across restarts.
//
// Clock.mu is taken last, so callers may hold any lock. The caller runs Recorder.Run on a goroutine.
package wallclock
