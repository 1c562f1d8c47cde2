package positions

// maxPosition is the highest integer that JavaScript can represent.
const maxPosition = 1 << 53

// Ranges is the form of ascending ranges on the wire. Each has two numbers: how far its first position is beyond the
// last of the previous range, or beyond 0, and how far its last is beyond its first.
type Ranges []uint64

// SetOf returns the positions up to after and those in the ranges. It ignores a malformed end of those.
func SetOf(after uint64, ranges Ranges) Set {
	s := Set{through: after}
	s.AddRanges(ranges)
	return s
}

// AddRanges adds the ranges, except for a malformed end.
func (s *Set) AddRanges(ranges Ranges) {
	for last := uint64(0); len(ranges) >= 2 && max(last, ranges[0], ranges[1]) <= maxPosition; ranges = ranges[2:] {
		first := last + ranges[0]
		last = first + ranges[1]
		s.Add(first, last)
	}
}

// RangesFrom returns the ranges beyond Through that reach a position.
func (s *Set) RangesFrom(position uint64) (ranges Ranges) {
	previous := uint64(0)
	for _, r := range s.above[s.firstReaching(position):] {
		ranges = append(ranges, r.first-previous, r.last-r.first)
		previous = r.last
	}
	return ranges
}
