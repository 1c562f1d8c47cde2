package ledger

// Ledger maps non-zero IDs to values. The zero value is empty. V should be a pointer type.
//
// The low bits of an ID select its slot, so consecutive IDs do not collide while they fit in the table. An ID whose
// slot is occupied goes to an overflow map, so any set of IDs works.
type Ledger[V any] struct {
	slots    []slot[V] // the length is a power of 2
	overflow map[uint64]V
	used     int
}

type slot[V any] struct {
	number uint64 // 0 if the slot is free
	value  V
}

// minSlots is the initial number of slots.
const minSlots = 16

// Len returns the number of values.
func (l *Ledger[V]) Len() int { return l.used + len(l.overflow) }

func (l *Ledger[V]) at(number uint64) *slot[V] { return &l.slots[number&uint64(len(l.slots)-1)] }

// Get returns the value for an ID, or the zero value if there is none.
func (l *Ledger[V]) Get(number uint64) (value V) {
	if len(l.slots) > 0 {
		if p := l.at(number); p.number == number && number != 0 {
			return p.value
		}
	}
	if len(l.overflow) > 0 {
		return l.overflow[number]
	}
	return value
}

// Put sets the value for an ID, replacing any previous one. It ignores the ID 0.
func (l *Ledger[V]) Put(number uint64, value V) {
	if number == 0 {
		return
	}
	if len(l.overflow) > 0 {
		if _, have := l.overflow[number]; have {
			l.overflow[number] = value
			return
		}
	}
	if l.slots == nil {
		l.slots = make([]slot[V], minSlots)
	}
	for {
		p := l.at(number)
		if p.number == 0 || p.number == number {
			if p.number == 0 {
				l.used++
			}
			*p = slot[V]{number, value}
			return
		}
		if 2*l.used < len(l.slots) {
			break // the table is sparse, so growing it is unlikely to resolve the collision
		}
		l.grow()
	}
	if l.overflow == nil {
		l.overflow = map[uint64]V{}
	}
	l.overflow[number] = value
}

// grow doubles the number of slots. IDs in different slots stay in different slots.
func (l *Ledger[V]) grow() {
	before := l.slots
	l.slots = make([]slot[V], 2*len(before))
	for i := range before {
		if n := before[i].number; n != 0 {
			*l.at(n) = before[i]
		}
	}
}

// Remove deletes and returns the value for an ID. It returns the zero value if there is none.
func (l *Ledger[V]) Remove(number uint64) (value V) {
	if len(l.slots) > 0 {
		if p := l.at(number); p.number == number && number != 0 {
			value, p.value = p.value, value
			p.number = 0
			l.used--
			return value
		}
	}
	if len(l.overflow) > 0 {
		value = l.overflow[number]
		delete(l.overflow, number)
	}
	return value
}

// Values returns all values in unspecified order.
func (l *Ledger[V]) Values() []V {
	all := make([]V, 0, l.Len())
	for i := range l.slots {
		if l.slots[i].number != 0 {
			all = append(all, l.slots[i].value)
		}
	}
	for _, v := range l.overflow {
		all = append(all, v)
	}
	return all
}
