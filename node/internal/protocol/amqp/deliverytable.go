package amqp

// A deliveryTable maps delivery IDs to unsettled deliveries. IDs are consecutive and mostly settled in order, so recent
// deliveries are kept in a list, which is faster than a map. Deliveries that stay unsettled while later ones are
// settled move to a map.
type deliveryTable struct {
	recent fifo[sentDelivery] // indexed by ID minus first; a settled entry is zero
	first  uint32
	live   int // number of unsettled entries in recent
	old    map[uint32]sentDelivery
}

// spareSlots is how many more settled than unsettled entries the list may have.
const spareSlots = 64

func (t *deliveryTable) len() int { return t.live + len(t.old) }

func (t *deliveryTable) slot(id uint32) *sentDelivery {
	if i := id - t.first; i < uint32(t.recent.len()) && t.recent.at(int(i)).link != nil {
		return t.recent.at(int(i))
	}
	return nil
}

func (t *deliveryTable) get(id uint32) (sentDelivery, bool) {
	if slot := t.slot(id); slot != nil {
		return *slot, true
	}
	sent, ok := t.old[id]
	return sent, ok
}

// add stores a delivery under a new ID.
func (t *deliveryTable) add(id uint32, sent sentDelivery) {
	for n := t.recent.len(); n > 0; n-- {
		if t.recent.first().link != nil && n <= 2*t.live+spareSlots && t.first+uint32(n) == id {
			break
		}
		oldest := t.recent.pop()
		if oldest.link != nil {
			t.live--
			if t.old == nil {
				t.old = map[uint32]sentDelivery{}
			}
			t.old[t.first] = oldest
		}
		t.first++
	}
	t.first = id - uint32(t.recent.len())
	t.recent.push(sent)
	t.live++
}

// put replaces a stored delivery.
func (t *deliveryTable) put(id uint32, sent sentDelivery) {
	if slot := t.slot(id); slot != nil {
		*slot = sent
	} else {
		t.old[id] = sent
	}
}

func (t *deliveryTable) delete(id uint32) {
	if slot := t.slot(id); slot != nil {
		*slot = sentDelivery{}
		t.live--
	} else {
		delete(t.old, id)
	}
}

// all iterates over the deliveries in no particular order. The caller may delete entries during the iteration.
func (t *deliveryTable) all(yield func(uint32, sentDelivery) bool) {
	for id, sent := range t.old {
		if !yield(id, sent) {
			return
		}
	}
	for i := range t.recent.len() {
		if sent := *t.recent.at(i); sent.link != nil && !yield(t.first+uint32(i), sent) {
			return
		}
	}
}
