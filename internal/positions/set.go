package positions

import (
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
