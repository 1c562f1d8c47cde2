package host

import (
	"maps"
	"slices"
)

// sparsePageLength is the number of slots in a sparsePage.
const sparsePageLength = 64

// A sparseArray is a paged map from sequential numbers to pointers. Most entries are removed before much
// newer ones are added, so a few pages are enough, and most operations avoid a map access.
type sparseArray[T any] struct {
	pages map[uint64]*sparsePage[T]
	last  *sparsePage[T] // the most recently used page
	spare *sparsePage[T] // an empty page, kept for reuse
}

// A sparsePage is one page of a sparseArray. It holds the entries from number*sparsePageLength on; count of its slots
// are in use.
type sparsePage[T any] struct {
	number  uint64
	count   int
	entries [sparsePageLength]*T
}

func (s *sparseArray[T]) page(number uint64) *sparsePage[T] {
	if s.last == nil || s.last.number != number/sparsePageLength {
		p := s.pages[number/sparsePageLength]
		if p == nil {
			return nil
		}
		s.last = p
	}
	return s.last
}

// get returns the entry with that number, or nil.
func (s *sparseArray[T]) get(number uint64) *T {
	if p := s.page(number); p != nil {
		return p.entries[number%sparsePageLength]
	}
	return nil
}

// put adds an entry. The number must not be in use.
func (s *sparseArray[T]) put(number uint64, entry *T) {
	p := s.page(number)
	if p == nil {
		p = s.spare
		s.spare = nil
		if p == nil {
			p = &sparsePage[T]{}
		}
		p.number = number / sparsePageLength
		if s.pages == nil {
			s.pages = map[uint64]*sparsePage[T]{}
		}
		s.pages[p.number] = p
		s.last = p
	}
	p.entries[number%sparsePageLength] = entry
	p.count++
}

// drop removes the entry with that number, if there is one.
func (s *sparseArray[T]) drop(number uint64) {
	p := s.page(number)
	if p == nil || p.entries[number%sparsePageLength] == nil {
		return
	}
	p.entries[number%sparsePageLength] = nil
	p.count--
	if p.count == 0 {
		delete(s.pages, p.number)
		s.last = nil
		s.spare = p
	}
}

// all returns the entries in the order of their numbers.
func (s *sparseArray[T]) all() []*T {
	var all []*T
	for _, number := range slices.Sorted(maps.Keys(s.pages)) {
		for _, entry := range s.pages[number].entries {
			if entry != nil {
				all = append(all, entry)
			}
		}
	}
	return all
}
