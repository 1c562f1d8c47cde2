package natsfiles

import (
	"cmp"
	"slices"
)

// A run is a range of sequences, with both its ends.
type run struct{ first, last uint64 }

// sequences is a set. Its runs may overlap, and have any order.
type sequences []run

func (s *sequences) add(sequence uint64) {
	if end := len(*s) - 1; end >= 0 && (*s)[end].last+1 == sequence {
		(*s)[end].last = sequence
		return
	}
	*s = append(*s, run{sequence, sequence})
}

func (s sequences) highest() (sequence uint64) {
	for _, r := range s {
		sequence = max(sequence, r.last)
	}
	return sequence
}

// gaps returns the parts of a range that the set lacks, in ascending order, and how many sequences they have.
func (s sequences) gaps(within run) (missing []run, count uint64) {
	sorted := slices.SortedFunc(slices.Values(s), func(a, b run) int { return cmp.Compare(a.first, b.first) })
	sorted = append(sorted, run{within.last + 1, within.last + 1})
	next := within.first
	for _, r := range sorted {
		if end := min(r.first, within.last+1); end > next {
			missing = append(missing, run{next, end - 1})
			count += end - next
		}
		next = max(next, r.last+1)
	}
	return missing, count
}
