// Package journal keeps a set of entries durable. It packs their changes into records, appends one record at a time to
// a write-ahead Log, and compacts the log by writing old entries again (docs/internals/data-format.md). An Entry keeps
// its content in memory. Messages, deliveries and blocks of room logs are paged entries (see Ref): memory holds only an
// index of them, and their content is read back from the log.
//
// Adding or changing an entry needs a Ticket, which is a write permit from the node's Admission. Changes do not wait
// for the disk, so a caller must use Sync or AfterSync before it tells a client of a change. The changes between Hold
// (or Begin) and Release form a group, which is stored atomically.
//
// Journal.mu guards the table of entries, the disk space claims and most of the compactor. One writer goroutine,
// started by Open, seals the pending changes into a record, appends it, and compacts and trims the log. The writer does
// not hold Journal.mu during I/O. The progress counter and the segment cache have their own locks.
package journal
