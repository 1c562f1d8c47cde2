package ledger

// Ledger maps non-zero IDs to values. The zero value is empty. V should be a pointer type.
//
// The low bits of an ID select its slot, so consecutive IDs do not collide while they fit in the table. An ID whose
// slot is occupied goes to an overflow map, so any set of IDs works.
type Ledger[V any] struct {
	places []place[V] // the slots; the length is a power of 2
	rest   map[uint64]V
	placed int
}

type place[V any] struct {
	number uint64 // 0 if the slot is free
	value  V
}

// leastPlaces is the initial number of slots.
const leastPlaces = 16

// Len returns the number of values.
func (l *Ledger[V]) Len() int { return l.placed + len(l.rest) }

func (l *Ledger[V]) at(number uint64) *place[V] { return &l.places[number&uint64(len(l.places)-1)] }

// Get returns the value for an ID, or the zero value if there is none.
func (l *Ledger[V]) Get(number uint64) (value V) {
	if len(l.places) > 0 {
		if p := l.at(number); p.number == number && number != 0 {
			return p.value
		}
	}
	if len(l.rest) > 0 {
		return l.rest[number]
	}
	return value
}

// Put sets the value for an ID, replacing any previous one. It ignores the ID 0.
func (l *Ledger[V]) Put(number uint64, value V) {
	if number == 0 {
		return
	}
	if len(l.rest) > 0 {
		if _, have := l.rest[number]; have {
			l.rest[number] = value
			return
		}
	}
	if l.places == nil {
		l.places = make([]place[V], leastPlaces)
	}
	for {
		p := l.at(number)
		if p.number == 0 || p.number == number {
			if p.number == 0 {
				l.placed++
			}
			*p = place[V]{number, value}
			return
		}
		if 2*l.placed < len(l.places) {
			break // the table is sparse, so growing it is unlikely to resolve the collision
		}
		l.grow()
	}
	if l.rest == nil {
		l.rest = map[uint64]V{}
	}
	l.rest[number] = value
}

// grow doubles the number of slots. IDs in different slots stay in different slots.
func (l *Ledger[V]) grow() {
	before := l.places
	l.places = make([]place[V], 2*len(before))
	for i := range before {
		if n := before[i].number; n != 0 {
			*l.at(n) = before[i]
		}
	}
}

// Remove deletes and returns the value for an ID. It returns the zero value if there is none.
func (l *Ledger[V]) Remove(number uint64) (value V) {
	if len(l.places) > 0 {
		if p := l.at(number); p.number == number && number != 0 {
			value, p.value = p.value, value
			p.number = 0
			l.placed--
			return value
		}
	}
	if len(l.rest) > 0 {
		value = l.rest[number]
		delete(l.rest, number)
	}
	return value
}

// Values returns all values in unspecified order.
func (l *Ledger[V]) Values() []V {
	all := make([]V, 0, l.Len())
	for i := range l.places {
		if l.places[i].number != 0 {
			all = append(all, l.places[i].value)
		}
	}
	for _, v := range l.rest {
		all = append(all, v)
	}
	return all
}
