package broker

import "github.com/hyroute/hyroute/node/internal/storage/journal"

var (
	// ErrStorageQuota means that a user's storage quota is used up. It is also an ErrFull.
	ErrStorageQuota = journal.ErrQuota
	// ErrDiskFull means that a durable broker has no disk space for a message. It is also an ErrFull.
	ErrDiskFull = journal.ErrDiskFull
)

// Admission returns the admission control for everything that b stores, and for what the node's protocols store in
// b's journal.
func (b *Memory) Admission() *journal.Admission { return &b.resources().admission }

// LimitDisk sets the size in bytes at which the journal of a durable broker refuses sends. 0 allows the whole disk.
func (b *Memory) LimitDisk(bytes int64) {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	b.disk.limit(ts.journal, bytes)
}
