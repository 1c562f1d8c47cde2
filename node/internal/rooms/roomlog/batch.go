package roomlog

import (
	"math/bits"
	"sort"
	"time"
)

// A batch holds the entries that one append added. An erased entry keeps its index, and has the proof of its erasure as
// its content. A batch of notices instead names erased entries, by their writer and numbers, and has their proofs.
type batch struct {
	block
	start, count  uint64 // the batch has the indexes start+1 to start+count
	writer, first uint64
	time          time.Time
	forOthers     int    // the bytes of its charge that its user stores on behalf of others
	erased        bitmap // by the entry's offset in the batch
}

func (b *batch) byQuota() charges { return split(b.user, b.charge(), b.forOthers) }

func (b *batch) end() uint64 { return b.start + b.count }

// hidden returns the number of offsets at which there is no entry to read.
func (b *batch) hidden() uint64 {
	if b.notices {
		return b.count
	}
	return b.erased.count()
}

// visible returns the number of entries to read between two indexes, the first of which is excluded.
func (b *batch) visible(after, until uint64) (n uint64) {
	after = max(after, b.start)
	until = min(until, b.end())
	if after >= until || b.notices {
		return 0
	}
	if b.erased == "" {
		return until - after
	}
	for index := after; index < until; index++ {
		if !b.erased.has(index - b.start) {
			n++
		}
	}
	return n
}

// runLength returns for how many offsets, from first and before end, the entries are all erased or all not.
func (b *batch) runLength(first, end uint64) uint64 {
	if b.erased == "" {
		return end - first
	}
	n := uint64(1)
	for first+n < end && b.erased.has(first+n) == b.erased.has(first) {
		n++
	}
	return n
}

// offsetOf returns where the batch has a writer's entry, erased or not.
func (b *batch) offsetOf(writer, number uint64) (offset uint64, ok bool) {
	return number - b.first, b.writer == writer && !b.notices && number >= b.first && number-b.first < b.count
}

// following returns the batches that have an index above the given one.
func following(batches []batch, index uint64) []batch {
	return batches[sort.Search(len(batches), func(i int) bool { return batches[i].end() > index }):]
}

// countBack goes back from the index until over the wanted number of entries, but not beyond the index after. It
// returns the index before the earliest of them, and how many were missing.
func countBack(batches []batch, after, until, wanted uint64) (index, missing uint64) {
	for i := sort.Search(len(batches), func(i int) bool { return batches[i].start >= until }) - 1; i >= 0; i-- {
		b := &batches[i]
		if n := b.visible(after, until); n < wanted {
			wanted -= n
			continue
		}
		for index = min(until, b.end()); wanted > 0; index-- {
			wanted -= b.visible(index-1, index)
		}
		return index, 0
	}
	return after, wanted
}

// A bitmap is an immutable set of small numbers, so that the copies of a batch can share it.
type bitmap string

func (m bitmap) has(n uint64) bool { return n/8 < uint64(len(m)) && m[n/8]&(1<<(n%8)) != 0 }

func (m bitmap) count() (n uint64) {
	for i := range len(m) {
		n += uint64(bits.OnesCount8(m[i]))
	}
	return n
}

// with returns the set with the numbers from first up to, but not including, end.
func (m bitmap) with(first, end uint64) bitmap {
	grown := make([]byte, max(uint64(len(m)), (end+7)/8))
	copy(grown, m)
	for n := first; n < end; n++ {
		grown[n/8] |= 1 << (n % 8)
	}
	return bitmap(grown)
}
