// Package blob keeps byte strings that never change in a stream beside the journal, so that a replay need not read
// them (docs/internals/data-format.md#offloaded-logs).
//
// The journal stays the only authority: a blob exists while an entry refers to it. The stream has no fence of its own.
// A message is deleted only once the journal has stored that it is garbage, which a former owner cannot do.
//
// A Store writes blobs in Batches, split into parts of one message each, and reads them by Ref. A Packer frees the
// space of deleted blobs. Store.Collect and Packer.Run each run in a goroutine that the caller starts. Packer.Turn
// serializes Verify and Batches. Store.mu guards the high-water mark and the count of parts; the garbage lists, the
// usage totals and the failed reads have their own locks.
package blob
