package positions

import (
	"iter"
	"slices"
	"sort"
)

// A Set holds positions as ranges. Its zero value holds only 0.
type Set struct {
	through uint64
	above   []span // sorted, with a gap before each
}

type span struct{ first, last uint64 }

// Through returns the position up to which the set has all.
func (s *Set) Through() uint64 { return s.through }

// Last returns the highest position.
func (s *Set) Last() uint64 {
	if len(s.above) == 0 {
		return s.through
	}
	return s.above[len(s.above)-1].last
}

// Gaps returns the number of ranges that the set lacks before Last.
func (s *Set) Gaps() int { return len(s.above) }

// Clone returns an independent copy.
func (s *Set) Clone() Set { return Set{s.through, slices.Clone(s.above)} }

// NextMissing returns the lowest position from this one on that the set lacks.
func (s *Set) NextMissing(position uint64) uint64 {
	if i := s.firstReaching(position); i < len(s.above) && s.above[i].first <= position {
		return s.above[i].last + 1
	}
	return max(position, s.through+1)
}

// Missing yields the ranges that the set lacks from first to last.
func (s *Set) Missing(first, last uint64) iter.Seq2[uint64, uint64] {
	return func(yield func(first, last uint64) bool) {
		from := s.NextMissing(first)
		for _, r := range s.above[s.firstReaching(from):] {
			if from > last || !yield(from, min(r.first-1, last)) {
				return
			}
			from = r.last + 1
		}
		if from <= last {
			yield(from, last)
		}
	}
}

// Has reports whether the set has a position.
func (s *Set) Has(position uint64) bool {
	i := s.firstReaching(position)
	return position <= s.through || i < len(s.above) && s.above[i].first <= position
}

// Add adds the positions from first to last.
func (s *Set) Add(first, last uint64) {
	if first <= s.through+1 {
		s.extend(last)
		return
	}
	from := s.firstReaching(first - 1)
	to := from
	for to < len(s.above) && s.above[to].first <= last+1 {
		first = min(first, s.above[to].first)
		last = max(last, s.above[to].last)
		to++
	}
	s.above = slices.Replace(s.above, from, to, span{first, last})
}

// AddAll adds ascending ranges. It takes one pass, where Add would move the later ranges for each.
func (s *Set) AddAll(ranges iter.Seq2[uint64, uint64]) {
	var earlier []span
	first := true
	for from, to := range ranges {
		if first {
			earlier, s.above, first = s.above, nil, false
		}
		for ; len(earlier) > 0 && earlier[0].first <= from; earlier = earlier[1:] {
			s.Add(earlier[0].first, earlier[0].last)
		}
		s.Add(from, to)
	}
	for _, r := range earlier {
		s.Add(r.first, r.last)
	}
}

// extend adds all positions up to last.
func (s *Set) extend(last uint64) {
	s.through = max(s.through, last)
	for len(s.above) > 0 && s.above[0].first <= s.through+1 {
		s.through = max(s.through, s.above[0].last)
		s.above = s.above[1:]
	}
	if len(s.above) == 0 {
		s.above = nil
	}
}

// firstReaching returns the index of the first range that ends at or after a position.
func (s *Set) firstReaching(position uint64) int {
	return sort.Search(len(s.above), func(i int) bool { return s.above[i].last >= position })
}
