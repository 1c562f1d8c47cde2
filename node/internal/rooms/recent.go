package rooms

import "crypto/sha256"

const maxRecent = 1 << 15 // about 2 MiB

// A recentSet holds the last maxRecent hashes that were added.
type recentSet struct {
	known map[textHash]struct{}
	order []textHash // oldest first
}

type textHash [16]byte

func hashOf(text string) textHash {
	sum := sha256.Sum256([]byte(text))
	return textHash(sum[:])
}

func (s *recentSet) has(key textHash) bool {
	_, known := s.known[key]
	return known
}

func (s *recentSet) add(key textHash) {
	if s.has(key) {
		return
	}
	if s.known == nil {
		s.known = map[textHash]struct{}{}
	}
	if len(s.order) == maxRecent {
		delete(s.known, s.order[0])
		s.order = s.order[1:]
	}
	s.known[key], s.order = struct{}{}, append(s.order, key)
}
