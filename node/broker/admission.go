package broker

import "github.com/hyroute/hyroute/node/internal/storage/journal"

var (
	// ErrStorageQuota means that a user's storage quota is used up. It is also an ErrFull.
	ErrStorageQuota = journal.ErrQuota
	// ErrDiskFull means that a durable broker has no disk space for a message. It is also an ErrFull.
	ErrDiskFull = journal.ErrDiskFull
)

// AdmissionOf returns the admission control for everything that b stores, and for what the node's protocols store in
// b's journal. If b is not a Memory, the result admits everything.
func AdmissionOf(b Broker) *journal.Admission {
	if m := memoryOf(b); m != nil {
		return &m.resources().admission
	}
	return &journal.Admission{}
}

// LimitStorage sets how many bytes each user may store; limit returns 0 for no limit. LimitStorage returns false if b
// cannot enforce quotas.
func LimitStorage(b Broker, limit func(user string) int) bool {
	AdmissionOf(b).Quotas.SetLimit(limit)
	return memoryOf(b) != nil
}

// CheckStorage returns an ErrStorageQuota if a user may not store n more bytes.
func CheckStorage(b Broker, user string, n int) error {
	_, err := AdmissionOf(b).Admit(journal.Request{QuotaKey: journal.QuotaKey{User: user}, Quota: n})
	return err
}

// ChargeStorage counts n bytes that the node stores for a user outside queues, or with a negative n frees them.
func ChargeStorage(b Broker, user string, n int) {
	AdmissionOf(b).Quotas.Charge(journal.QuotaKey{User: user}, n, nil)
}

// LimitDisk sets the size in bytes at which the journal of a durable broker refuses sends. 0 allows the whole disk.
func LimitDisk(b Broker, bytes int64) {
	if m := memoryOf(b); m != nil {
		ts := m.tables()
		ts.mu.Lock()
		defer ts.mu.Unlock()
		m.disk.limit(ts.journal, bytes)
	}
}
