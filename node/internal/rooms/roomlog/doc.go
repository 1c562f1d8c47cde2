// Package roomlog keeps the logs of rooms, in the broker's journal or in memory (docs/stored-rooms.md). It knows
// nothing of members or permissions, and treats entries as opaque.
//
// A Store holds the logs. A log consists of an optional snapshot and batches of entries, whose data is kept in blocks.
// The offloader moves closed logs, which are those that have been unused for some time, from the journal into blobs,
// and leaves only a summary in the journal. The loader reads such a log back into memory, and copies it into the
// journal before a change.
// A large closed log is read through its outline instead, without being loaded.
//
// An erased entry keeps its index, and a notice at the log's end tells readers of it. The scrubbers then remove its
// bytes from the disk.
//
// Changes take effect in memory first. A caller must wait for AfterSync before it tells a client of a result.
//
// Store.mu guards the index, all logs and the storage. It is released while data is read from the disk or a blob is
// written, so code must recheck a log's state afterwards. A journal group is a set of changes that are stored
// atomically; the Store opens one only while it holds Store.mu. Store.Run owns the background goroutines.
package roomlog
