package host

import (
	"maps"
	"slices"
)

// shelfLength is the number of slots in a board.
const shelfLength = 64

// A shelf is a paged sparse array: a map from sequential numbers to pointers. Most entries are removed before much
// newer ones are added, so a few pages are enough, and most operations avoid a map access.
type shelf[T any] struct {
	boards map[uint64]*board[T]
	last   *board[T] // the most recently used page
	spare  *board[T] // an empty page, kept for reuse
}

// A board is one page of a shelf. It holds the entries from number*shelfLength on; count of its slots are in use.
type board[T any] struct {
	number uint64
	count  int
	things [shelfLength]*T
}

func (s *shelf[T]) board(number uint64) *board[T] {
	if s.last == nil || s.last.number != number/shelfLength {
		b := s.boards[number/shelfLength]
		if b == nil {
			return nil
		}
		s.last = b
	}
	return s.last
}

// get returns the entry with that number, or nil.
func (s *shelf[T]) get(number uint64) *T {
	if b := s.board(number); b != nil {
		return b.things[number%shelfLength]
	}
	return nil
}

// put adds an entry. The number must not be in use.
func (s *shelf[T]) put(number uint64, thing *T) {
	b := s.board(number)
	if b == nil {
		b = s.spare
		s.spare = nil
		if b == nil {
			b = &board[T]{}
		}
		b.number = number / shelfLength
		if s.boards == nil {
			s.boards = map[uint64]*board[T]{}
		}
		s.boards[b.number] = b
		s.last = b
	}
	b.things[number%shelfLength] = thing
	b.count++
}

// drop removes the entry with that number, if there is one.
func (s *shelf[T]) drop(number uint64) {
	b := s.board(number)
	if b == nil || b.things[number%shelfLength] == nil {
		return
	}
	b.things[number%shelfLength] = nil
	b.count--
	if b.count == 0 {
		delete(s.boards, b.number)
		s.last = nil
		s.spare = b
	}
}

// all returns the entries in the order of their numbers.
func (s *shelf[T]) all() []*T {
	var all []*T
	for _, number := range slices.Sorted(maps.Keys(s.boards)) {
		for _, thing := range s.boards[number].things {
			if thing != nil {
				all = append(all, thing)
			}
		}
	}
	return all
}
