package pool

// maxSpare is the maximum number of values in a Spare.
const maxSpare = 1024

// Spare is a bounded free list. V should be a pointer type, as for Pool. The zero value is empty.
type Spare[V any] struct{ values []V }

// Take removes and returns a value, which still has its previous contents. It returns nil if the list is empty.
func (s *Spare[V]) Take() (v V) {
	if n := len(s.values); n > 0 {
		v = s.values[n-1]
		s.values = s.values[:n-1]
	}
	return v
}

// Give adds a value that is no longer in use. If the list is full, the value is dropped.
func (s *Spare[V]) Give(v V) {
	if len(s.values) < maxSpare {
		s.values = append(s.values, v)
	}
}
