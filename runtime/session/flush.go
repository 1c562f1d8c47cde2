package session

// touch schedules the peer for the next Flush, after an event that may concern all its sessions.
func (t *Table) touch(p *peer) {
	p.lanes = nil
	t.schedule(p)
}

// touchSession is touch for an event that concerns only one session.
func (t *Table) touchSession(s *Session) {
	if lanes := s.peer.lanes; lanes != nil {
		lanes.activate(s)
	}
	t.schedule(s.peer)
}

// schedule is touch for an event that does not concern idle sessions.
func (t *Table) schedule(p *peer) {
	if !p.dirty {
		p.dirty = true
		t.dirty = append(t.dirty, p)
	}
}

// park schedules the peer for the next step.
func (t *Table) park(p *peer) {
	if !p.parked {
		p.parked = true
		t.parked = append(t.parked, p)
	}
}

// Flush runs the timers that are due and sends as much as the paths accept.
func (t *Table) Flush() {
	if t.sweepDue {
		t.sweep()
	}
	t.deadlines.Prune(isPending)
	for {
		at, id, m, ok := t.deadlines.First()
		if !ok || at > t.now {
			break
		}
		t.deadlines.Remove()
		if m.id == id {
			m.expire(t)
		}
	}
	for {
		at, _, p, ok := t.wakes.First()
		if !ok || at > t.now {
			break
		}
		t.wakes.Remove()
		if p.wakeAt == at {
			p.wakeAt = 0
			t.schedule(p)
		}
	}
	dirty := t.dirty
	sortByID(dirty)
	t.dirty = t.spareDirty[:0]
	for _, p := range dirty {
		p.dirty = false
		p.prepare(t)
	}
	dirty = t.pump(dirty)
	for _, p := range dirty {
		p.visited = false
		p.sendBareFrames(t)
	}
	for _, p := range dirty {
		if at := p.wake(t); at != p.wakeAt {
			p.wakeAt = at
			if at != 0 {
				t.wakes.Add(at, p.id, p)
			}
		}
		if len(p.sessions) > t.numbers.Unindexed {
			p.indexLanes(t)
		}
	}
	clear(dirty)
	t.spareDirty = dirty
	if t.server.enabled {
		t.forgetDeparted()
	}
}

// isPending reports whether an item of Table.deadlines is still needed.
func isPending(_, id uint64, m *message) bool { return m.id == id && !m.settled }

// Wake returns when Flush next has work if no event comes first, or 0 for never. Advance compares its time with the
// last result to detect that this runtime was suspended.
func (t *Table) Wake() uint64 {
	t.wakeAsked = t.nextWake()
	return t.wakeAsked
}

func (t *Table) nextWake() uint64 {
	if len(t.dirty) > 0 || len(t.parked) > 0 {
		return t.now
	}
	for _, r := range t.relays {
		if r.resumable() {
			return t.now
		}
	}
	next := t.server.wake(t.now)
	for {
		at, _, p, ok := t.wakes.First()
		if !ok {
			break
		}
		if p.wakeAt != at {
			t.wakes.Remove()
			continue
		}
		next = earlier(next, at)
		break
	}
	for {
		at, id, m, ok := t.deadlines.First()
		if !ok {
			break
		}
		if m.id != id || m.settled || m.at != at {
			t.deadlines.Remove()
			continue
		}
		if next == 0 || at < next {
			next = at
		}
		break
	}
	return next
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b uint64) uint64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
