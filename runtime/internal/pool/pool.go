package pool

// Pool lends values until Reset reclaims them all. V should be a pointer type, so that all pools share one compiled
// instantiation. The zero value is an empty pool.
type Pool[V any] struct {
	values []V
	used   int
}

// Lend returns a value that is valid until Reset, and still has its previous contents. If no value is free, Lend
// returns nil, and the caller should allocate one and call Add.
func (p *Pool[V]) Lend() (v V) {
	if p.used < len(p.values) {
		v = p.values[p.used]
		p.used++
	}
	return v
}

// Add adds v to the pool as a lent value, and returns it. Call it only after Lend has returned nil.
func (p *Pool[V]) Add(v V) V {
	p.values = append(p.values, v)
	p.used++
	return v
}

// Reset reclaims all lent values.
func (p *Pool[V]) Reset() { p.used = 0 }
