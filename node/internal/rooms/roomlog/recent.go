package roomlog

import (
	"bytes"
	"time"
)

const (
	recentTime  = 5 * time.Second
	recentBytes = 1 << 20
	// awaitedTime replaces recentTime for a batch that a follower has yet to get. The slowest link needs about that
	// long for recentBytes.
	awaitedTime = 2 * time.Minute
)

// recentBatches caches a log's latest batches with their data, even if the log has dropped them. A reader that is
// nearly up to date then needs neither a disk read nor a whole snapshot.
type recentBatches struct {
	batches []batch
	bytes   int
}

func (r *recentBatches) add(s *storage, b batch, data []byte) {
	if len(data) > recentBytes {
		r.clear(s)
		return
	}
	if b.data == nil {
		b.data = bytes.Clone(data)
	}
	r.batches, r.bytes = append(r.batches, b), r.bytes+blockCost+b.size
	s.chargeMemory(blockCost + b.size)
	r.dropWhile(s, func(*batch) bool { return r.bytes > recentBytes })
}

// follow reports whether the cache has all entries after an index.
func (r *recentBatches) follow(index uint64) bool {
	return len(r.batches) > 0 && r.batches[0].start <= index
}

// expire drops the old batches. All followers have been sent the entries up to the index sent.
func (r *recentBatches) expire(s *storage, now time.Time, sent uint64) {
	r.dropWhile(s, func(b *batch) bool {
		if b.end() > sent {
			return now.Sub(b.time) > awaitedTime
		}
		return now.Sub(b.time) > recentTime
	})
}

func (r *recentBatches) clear(s *storage) { r.dropWhile(s, func(*batch) bool { return true }) }

func (r *recentBatches) dropWhile(s *storage, obsolete func(*batch) bool) {
	for ; len(r.batches) > 0 && obsolete(&r.batches[0]); r.batches = r.batches[1:] {
		r.bytes -= blockCost + r.batches[0].size
		s.chargeMemory(-blockCost - r.batches[0].size)
		r.batches[0] = batch{}
	}
	if len(r.batches) == 0 {
		r.batches = nil
	}
}
