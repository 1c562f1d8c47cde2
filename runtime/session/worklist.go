package session

// workList holds the peers that a Flush must visit. Any part may add its peer, and only the table takes peers out.
type workList struct {
	dirty  []*peer // peers for the next Flush to process
	parked []*peer // peers that used up a data channel's allowance and continue in the next step
	spare  []*peer // the next value of dirty, kept to avoid allocations
}

// touch schedules the peer for the next Flush, after an event that may concern all its sessions.
func (w *workList) touch(p *peer) {
	p.lanes = nil
	p.sessionChanges.MarkAll()
	w.schedule(p)
}

// touchSession is touch for an event that concerns only one session.
func (w *workList) touchSession(s *Session) {
	s.peer.sessionChanges.MarkKey(s.partKey)
	if lanes := s.peer.lanes; lanes != nil {
		lanes.activate(s)
	}
	w.schedule(s.peer)
}

// schedule is touch for an event that does not concern idle sessions.
func (w *workList) schedule(p *peer) {
	if !p.dirty {
		p.dirty = true
		w.dirty = append(w.dirty, p)
	}
}

// park schedules the peer for the next step.
func (w *workList) park(p *peer) {
	if !p.parked {
		p.parked = true
		w.parked = append(w.parked, p)
	}
}

// resumeParked schedules the parked peers, when a step begins.
func (w *workList) resumeParked() {
	for _, p := range w.parked {
		p.parked = false
		w.schedule(p)
	}
	w.parked = w.parked[:0]
}

func (w *workList) isEmpty() bool { return len(w.dirty) == 0 && len(w.parked) == 0 }

// take removes the scheduled peers, and returns them in the order of their creation. The caller clears each peer's
// dirty flag when it visits that peer, and then passes the slice to recycle.
func (w *workList) take() []*peer {
	dirty := w.dirty
	sortByID(dirty)
	w.dirty = w.spare[:0]
	return dirty
}

func (w *workList) recycle(peers []*peer) {
	clear(peers)
	w.spare = peers
}

// reset empties the list. The caller clears the peers' flags.
func (w *workList) reset() {
	w.parked = nil
	w.dirty = nil
}
