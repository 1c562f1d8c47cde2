// Package store keeps a runtime's state on disk, so that it survives the end of the process. A [Store] is a directory
// with a write-ahead log of opaque records. A file lock admits one Store at a time to the directory, and only one
// goroutine at a time may use that Store.
//
// The file "state" holds the text "hyroute1", followed by records. A record consists of the payload's length and
// CRC-32C (each a big-endian uint32), the CRC-32C of these eight bytes, and the payload. The first record is the base,
// a checkpoint of the whole state. Each later record is a change since the base. A new base is written to a separate
// file, synced, and renamed over the old file, so a crash always leaves one complete base. The file "length" holds the
// length of "state" in decimal.
package store
