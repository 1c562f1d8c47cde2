package journal

// A Ticket is an Admission's permission to write. Deleting needs no Ticket. On an in-memory node, and with the zero
// Ticket, the methods write nothing and return zero values.
type Ticket struct{ journal *Journal }

// Add creates an entry with a copy of data.
func (t Ticket) Add(kind Kind, data []byte) *Entry {
	return t.add(&Entry{kind: kind, data: append([]byte(nil), data...)})
}

// AddValue creates an entry that is encoded whenever it is written, so that a large value is in memory only once.
func (t Ticket) AddValue(kind Kind, v Value) *Entry { return t.add(&Entry{kind: kind, value: v}) }

func (t Ticket) add(e *Entry) *Entry {
	j := t.journal
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.unlock()
	j.table.lastID++
	e.id = j.table.lastID
	j.table.put(e)
	return e
}

// Set replaces the kind and data of an entry, unless it is deleted. If e is nil it returns a new entry, else e.
func (t Ticket) Set(e *Entry, kind Kind, data []byte) *Entry {
	j := t.journal
	if e == nil || j == nil {
		return t.Add(kind, data)
	}
	j.mu.Lock()
	defer j.unlock()
	if e.segment != nil {
		e.kind = kind
		e.data = append(e.data[:0], data...)
		j.table.put(e)
	}
	return e
}

// AddPaged creates a paged entry with one reference.
func (t Ticket) AddPaged(kind Kind, v Value) Ref {
	j := t.journal
	if j == nil {
		return Ref{}
	}
	j.mu.Lock()
	defer j.unlock()
	return j.table.addPaged(kind, nil, v)
}

// SetPaged replaces the data of a paged entry that has one holder, or creates one if r is zero.
func (t Ticket) SetPaged(r Ref, kind Kind, data []byte) Ref {
	j := t.journal
	if j == nil {
		return Ref{}
	}
	j.mu.Lock()
	defer j.unlock()
	return j.table.setPaged(r, kind, data)
}
