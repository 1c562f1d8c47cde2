package journal

// A Ref is a counted reference to a paged entry: a message, a delivery or a block of a room's log, whose content is
// only in the log. The Ref carries the entry's size, so that the journal needs no table of sizes. The zero Ref refers
// to nothing.
type Ref struct {
	ID   uint64
	Size uint32 // in the log
}

func (k Kind) paged() bool { return k == Message || k == Delivery || k == RoomBlock }

func (t *table) addPaged(kind Kind, data []byte, v Value) Ref {
	t.lastID++
	r := Ref{t.lastID, t.encode(t.lastID, kind, data, v)}
	t.enter(r, 1)
	return r
}

func (t *table) setPaged(r Ref, kind Kind, data []byte) Ref {
	if r.ID == 0 {
		return t.addPaged(kind, data, nil)
	}
	if at := t.index.find(r.ID); at.segment != nil {
		t.leave(at.segment, r.Size)
		r.Size = t.encode(r.ID, kind, data, nil)
		t.enter(r, at.references)
	}
	return r
}

// Retain adds a reference to a paged entry. A replayed entry must be retained before EndRecovery, or it is deleted.
func (j *Journal) Retain(r Ref) {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &j.table
	if at := t.index.find(r.ID); at.segment != nil {
		at.references++
		if at.references == 1 {
			t.count(at.segment, 0, int64(r.Size))
		}
		t.index.set(r.ID, at)
	}
}

// Drop releases a reference, and deletes the entry if that was the last one. It ignores the zero Ref.
func (j *Journal) Drop(r Ref) {
	if r.ID == 0 {
		return
	}
	j.mu.Lock()
	defer j.unlock()
	j.table.drop(r)
}

func (t *table) drop(r Ref) {
	switch at := t.index.find(r.ID); {
	case at.references > 1:
		t.index.set(r.ID, location{at.segment, at.references - 1})
	case at.segment != nil:
		t.encodeDeletion(r.ID)
		t.leave(at.segment, r.Size)
		t.index.set(r.ID, location{})
	}
}

// EndRecovery deletes the replayed paged entries that were not retained, and lets compaction begin. It calls charge
// with the index's memory use, and later with each change of it. charge runs under the journal's lock and must not
// block.
func (j *Journal) EndRecovery(charge func(bytes int)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &j.table
	for _, id := range t.index.unclaimed() {
		t.drop(Ref{ID: id})
	}
	t.index.charge = charge
	j.compactor.paused = false
	charge(t.index.groups * groupCost)
	j.work.Signal()
}
