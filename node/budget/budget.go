package budget

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// Kind says what memory is used for.
type Kind uint8

// The kinds of memory.
const (
	Messages      Kind = iota // queued and unacknowledged messages
	Retained                  // retained messages
	Addresses                 // queues and topics themselves
	Subscriptions             // subscriptions, filters and members of rooms
	Registry                  // registered names and allocated addresses
	Buffers                   // requests, transactions and frames in transit
	API                       // recent callers of the HTTP API, and their Idempotency-Keys
	Clients                   // consumers, followers of logs, handles and sessions of connected clients

	// The caches never cause a refusal. Their owners use Charge, and free what Excess names.

	DepartedClients   // sessions and keys of clients that have left
	OfflineNames      // registry entries that are disconnected
	AbsentSubscribers // non-durable subscriptions of clients that are offline, and their messages
)

var kindNames = [...]string{
	"messages", "retained", "addresses", "subscriptions", "registry", "buffers", "api", "clients", "departed-clients",
	"offline-names", "absent-subscribers",
}

func (k Kind) String() string { return kindNames[k] }

// isIdleState reports whether clients hold this kind of memory even while they send and receive nothing.
func (k Kind) isIdleState() bool {
	return k == Addresses || k == Subscriptions || k == Registry || k == Clients
}

func (k Kind) isCache() bool { return k >= DepartedClients }

// Kinds lists every Kind.
func Kinds() []Kind {
	return []Kind{
		Messages, Retained, Addresses, Subscriptions, Registry, Buffers, API, Clients, DepartedClients, OfflineNames,
		AbsentSubscribers,
	}
}

// Idle is a penalty that callers include in the held argument of Reserve if no connected client drains the holder.
// Otherwise many small holders, such as a million queues with one message each, could take the memory that is kept for
// active clients.
const Idle = 512 << 10

// ErrExceeded is wrapped by the error of every failed reservation.
var ErrExceeded = errors.New("the node's memory budget is used up")

// A Budget counts bytes against a limit. It is safe for concurrent use. A nil Budget is unlimited and counts nothing.
type Budget struct {
	limit    atomic.Int64
	used     atomic.Int64 // without the caches
	idle     atomic.Int64 // the part of used that is idle state
	byKind   [len(kindNames)]atomic.Int64
	refusals atomic.Uint64

	overdraft atomic.Int64 // see AllowOverdraft
}

// New returns a budget of limit bytes. Zero means Default.
func New(limit int64) *Budget {
	b := &Budget{}
	b.SetLimit(limit)
	return b
}

// SetLimit changes the limit for future reservations. Zero means Default.
func (b *Budget) SetLimit(limit int64) {
	if b == nil {
		return
	}
	if limit <= 0 {
		limit = Default()
	}
	b.limit.Store(limit)
}

// Reserve reserves n bytes for a holder, such as a queue or a client, that already has held bytes. The larger the
// holder, the earlier it is refused as the budget fills. The error wraps ErrExceeded.
func (b *Budget) Reserve(kind Kind, n, held int) error {
	if b == nil || n == 0 {
		return nil
	}
	for {
		used := b.used.Load()
		if !b.admits(kind, used, int64(n), held+n) {
			b.refusals.Add(1)
			return exceededError(b.Limit())
		}
		if b.used.CompareAndSwap(used, used+int64(n)) {
			b.addToKind(kind, n)
			return nil
		}
	}
}

// Charge counts n bytes even beyond the limit. It is for data that the node has already accepted.
func (b *Budget) Charge(kind Kind, n int) {
	if b == nil {
		return
	}
	if !kind.isCache() {
		b.used.Add(int64(n))
	}
	b.addToKind(kind, n)
}

func (b *Budget) addToKind(kind Kind, n int) {
	b.byKind[kind].Add(int64(n))
	if kind.isIdleState() {
		b.idle.Add(int64(n))
	}
}

// Release frees n bytes that Reserve or Charge counted.
func (b *Budget) Release(kind Kind, n int) { b.Charge(kind, -n) }

// Limit returns the limit in bytes, or 0 for a nil Budget.
func (b *Budget) Limit() int64 {
	if b == nil {
		return 0
	}
	return b.limit.Load()
}

// Used returns the bytes in use, without the caches.
func (b *Budget) Used() int64 {
	if b == nil {
		return 0
	}
	return b.used.Load()
}

// UsedBy returns the bytes in use for one kind.
func (b *Budget) UsedBy(kind Kind) int64 {
	if b == nil {
		return 0
	}
	return b.byKind[kind].Load()
}

// Refusals returns how many reservations have failed.
func (b *Budget) Refusals() uint64 {
	if b == nil {
		return 0
	}
	return b.refusals.Load()
}

// An exceededError is the error of a failed reservation. Its value is the limit in bytes.
type exceededError int64

func (e exceededError) Unwrap() error { return ErrExceeded }

func (e exceededError) Error() string {
	if e < 1<<20 {
		return fmt.Sprintf("%v (limits.memory is %d bytes)", ErrExceeded, int64(e))
	}
	return fmt.Sprintf("%v (limits.memory is %d MiB)", ErrExceeded, int64(e)>>20)
}
