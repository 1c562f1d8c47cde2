package blob

import (
	"sync"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// uncounted is the waste that the quota leaves out, because the last file can have that much.
const uncounted = FileSize

// usage charges a stream to the journal's quota: the size of its blobs, or of its files once those are much larger. A
// deletion therefore frees quota only when it has also freed disk space.
type usage struct {
	journal *journal.Journal

	mu      sync.Mutex
	totals  totals
	charged int64
}

// totals are what is known about the size of a stream.
type totals struct {
	blobs, parts int64 // the bytes and the parts of the referenced blobs
	files        int64 // as last measured, plus what was written since
	measured     bool
	overhead     int64 // of each part in a file
	// inherited is waste that already exceeded the quota at the first measurement, as in a folder of 0.4.0. Counting it
	// would refuse all writes until the last of it is freed. stored(0.4.0)
	inherited int64

	written int64  // bytes since Open
	changes uint64 // how often a blob was added or discarded, or a Scrub has written
	deleted uint64 // the number of deleted messages
}

// waste is the part of the files that no blob needs.
func (t totals) waste() int64 { return max(t.files-t.blobs-t.parts*t.overhead, 0) }

// excess is what the files add to the blobs in the quota, with the inherited part.
func (t totals) excess() int64 {
	if !t.measured {
		return 0
	}
	return max(t.files-t.blobs-uncounted, 0)
}

func (u *usage) get() totals {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.totals
}

func (u *usage) update(change func(*totals)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	t := &u.totals
	change(t)
	t.inherited = min(t.inherited, t.excess(), t.waste())
	charge := t.blobs + t.excess() - t.inherited
	u.journal.CountBlobs(charge - u.charged)
	u.charged = charge
}

// count adds a blob, or with -1 takes it out.
func (u *usage) count(r Ref, sign int) {
	u.update(func(t *totals) {
		t.blobs += int64(sign * r.Size)
		t.parts += int64(sign * len(r.parts))
		t.changes++
	})
}

// scrubbed counts a Scrub's write as a change, or the Packer would skip the new files. They have waste: padding, and
// spare copies of the parts that both moved at once.
func (u *usage) scrubbed() {
	u.update(func(t *totals) { t.changes++ })
}

func (u *usage) wrote(message []byte) {
	u.update(func(t *totals) {
		t.written += int64(len(message))
		if t.measured {
			t.files += int64(len(message))
		}
	})
}

// measure records the size of the files. before holds the totals from just before the measurement, so that the bytes
// written since can be added.
func (u *usage) measure(size, overhead int64, before totals) {
	u.update(func(t *totals) {
		t.files = size + t.written - before.written
		t.overhead = overhead
		if !t.measured {
			t.measured = true
			t.inherited = max(t.excess()-max(u.journal.Room().Quota, 0), 0)
		}
	})
}

// Reclaimable returns the bytes of the stream's files that no blob needs. It is 0 without a Packer.
func (s *Store) Reclaimable() int64 { return s.usage.get().waste() }
