// Package durable stores a broker's journal in one JetStream stream, which has one writer at a time
// (docs/internals/data-format.md).
//
// Open takes the stream over and returns a Store. The Store's fencedLog implements journal.Log: it splits records into
// chunks, and each write states its expected sequence, so an earlier owner's writes fail after a takeover. A watermark
// outside the stream reveals a truncated stream. A ballast (filler data that can be deleted) keeps room for
// acknowledgements on a full disk. The package also implements blob.Stream and blob.Files, and export and import.
//
// After Open, only the journal's writer goroutine appends and trims; reads may run concurrently. Each Store has one
// upkeep goroutine, which measures the free space and flushes the watermark. The types space, account and tail have
// their own locks.
package durable
