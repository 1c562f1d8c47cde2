package session

// recentWindow is the time, in ms, for which a peer counts as recent. A session used within it announces a restore to
// its peer, and a peer that left within it still gets a PING on a new socket.
const recentWindow = 10 * 60_000

// Restored begins a new run from a state that was read from a snapshot (session.md 3.4). wall is the current wall
// clock, in ms since 1970. renamed maps each saved relay stub to its new number. The table assumes that no relay is
// connected, no data channel is open, and the host holds no received chunks.
func (t *Table) Restored(wall uint64, renamed func(stub uint64) uint64) {
	t.wall = wall - t.now
	t.skipRunIDs()
	t.flusher.forgetWake()
	t.work.reset()
	t.channels.reset()
	for _, r := range t.relays.all {
		*r = relay{stub: renamed(r.stub)}
		r.forgetHandles()
	}
	for _, p := range t.peers.inOrder() {
		for _, s := range p.sessions {
			s.restored(&t.env)
		}
		p.restored() // after the sessions have left the schedulers, which this clears
		p.dirty = false
		p.parked = false
		t.work.touch(p)
	}
}

// skipRunIDs keeps two runs that start from one saved state from using the same incarnation. If the clock is not past
// the state's highest run ID, as when it went back, only a random jump can tell those runs apart.
func (v *env) skipRunIDs() {
	ticks := v.runID >> resetBits
	if (v.wall+v.now)>>tickBits <= ticks {
		jump := v.random.Uint64()
		v.runID = ((ticks+1+jump>>resetBits&resetMask)<<resetBits | jump&resetMask) & runIDMask
	}
}

func (p *peer) restored() {
	for _, r := range p.relays {
		r.init(p, r.socket)
	}
	p.channels = nil
	p.race = nil
	p.lastChunk = 0
	p.hadChunks = false
	p.failureHistory = failureHistory{}
	p.bothGood = 0
	p.absent = false
	p.absentSince = 0
	p.gone = false
	p.pathReason = "restored"
}

func (s *Session) restored(v *env) {
	s.in.restored()
	s.restoreSending(v)
	s.handshake.announceRestore(!s.settled() || v.now < s.lastUse+recentWindow)
}

// restoreSending gives the send half a new incarnation that continues the old one's chunk numbers. The flows stay
// defined, because a new DEF would tell the peer that all messages sent before a refusal have arrived (see inflow).
func (s *Session) restoreSending(v *env) {
	s.out.restored(v)
	s.tx.restored()
	continued := s.handshake.continueStream(v, s.out.base, s.out.next)
	if !continued {
		s.reset(v, 0, "own-state-stale")
	}
}

// restored moves the receive half back to done. The host has lost the later chunks, and the peer resends them.
func (in *receiveHalf) restored() {
	in.restoredPending.set(append(in.pending.list(), in.restoredPending.list()...))
	in.again = max(in.again, in.handedOver())
	in.rseen = in.done()
	in.pending = fifo[pendingReceipt]{}
	in.pendingCost = 0
	in.flows.rollBack(in.rseen)
	in.buffer = reorderBuffer{}
	in.bufferCost = 0
	in.open = partialMessage{}
	in.ack = ackTimer{asked: in.ack.asked, lazy: in.ack.lazy}
}

// recall removes and returns the entry that an earlier run had for the message in these chunks. Up to again, a
// message without an entry was already taken or known to have expired, and must not be handed over.
func (in *receiveHalf) recall(begin, end uint64) (o pendingReceipt, ok bool) {
	for i, entry := range in.restoredPending.list() {
		if entry.begin == begin && entry.end == end {
			in.restoredPending.remove(i)
			return entry, true
		}
	}
	return pendingReceipt{}, false
}

// trimRestoredPending drops the entries of restoredPending whose chunks have arrived again without forming a message,
// as tombstones do.
func (in *receiveHalf) trimRestoredPending() {
	for in.restoredPending.len() > 0 && in.restoredPending.list()[0].end <= in.rseen {
		in.restoredPending.drop(1)
	}
}

// handledEnd returns the highest number that was taken out of order, or that an earlier run took or refused.
func (in *receiveHalf) handledEnd() uint64 {
	list := in.restoredPending.list()
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].state != handed {
			return max(list[i].end, in.takenEnd)
		}
	}
	return in.takenEnd
}

// forgetFrom discards the records of the chunks that an earlier run received from number fork on. The peer does not
// remember sending those chunks, and will reuse their numbers.
func (in *receiveHalf) forgetFrom(fork uint64) {
	in.again = min(in.again, fork-1)
	for n := in.restoredPending.len(); n > 0 && in.restoredPending.list()[n-1].end >= fork; n-- {
		in.restoredPending.remove(n - 1)
	}
}
