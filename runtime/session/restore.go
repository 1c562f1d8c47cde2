package session

import "github.com/hyroute/hyroute/runtime/frame"

// recentWindow is the time, in ms, for which a peer counts as recent. A session used within it announces a restore to
// its peer, and a peer that left within it still gets a PING on a new socket.
const recentWindow = 10 * 60_000

// Restored begins a new run from a state that was read from a snapshot (session.md 3.4). wall is the current wall
// clock, in ms since 1970. renamed maps each saved relay stub to its new number. The table assumes that no relay is
// connected, no data channel is open, and the host holds no received chunks.
func (t *Table) Restored(wall uint64, renamed func(stub uint64) uint64) {
	t.wall = wall - t.now
	t.skipRunIDs()
	t.wakeAsked = 0
	t.parked = nil
	t.dirty = nil
	t.channels = map[uint64]*path{}
	for _, r := range t.relays {
		*r = relay{stub: renamed(r.stub)}
		r.forgetHandles()
	}
	for _, p := range t.inOrder() {
		p.restored()
		for _, s := range p.sessions {
			s.restored(t)
		}
		p.dirty = false
		p.parked = false
		t.touch(p)
	}
}

// skipRunIDs keeps two runs that start from one saved state from using the same incarnation. If the clock is not past
// the state's highest run ID, as when it went back, only a random jump can tell those runs apart.
func (t *Table) skipRunIDs() {
	ticks := t.runID >> resetBits
	if (t.wall+t.now)>>tickBits <= ticks {
		jump := t.random.Uint64()
		t.runID = ((ticks+1+jump>>resetBits&resetMask)<<resetBits | jump&resetMask) & runIDMask
	}
}

func (p *peer) restored() {
	for _, pt := range p.relays {
		pt.initRelay(p, pt.relay)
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

func (s *Session) restored(t *Table) {
	s.restoreReceiving()
	s.restoreSending(t)
	s.helloDue = !s.settled() || t.now < s.lastUse+recentWindow
}

// restoreSending gives the send half a new incarnation that continues the old one's chunk numbers. The flows stay
// defined, because a new DEF would tell the peer that all messages sent before a refusal have arrived (see inflow).
func (s *Session) restoreSending(t *Table) {
	was := frame.Continue{Inc: s.inc, Fork: s.next}
	silent := s.helloAt == 0
	s.inc = t.newRun()
	s.knows = false
	s.forceLong = false
	s.helloAt = 0
	s.superseded = false
	s.probe = restartProbe{resent: s.next - 1, frames: 1} // what the previous run sent is unknown
	s.restoredQueued = s.queue.len()
	s.cursors = nil
	s.use = pathList{}
	s.lastRelay = nil
	s.bulk = bulk{barred: s.bulk.barred}
	s.rto = 0
	s.rtoAt = 0
	s.inquiry = inquiry{}
	s.moveSeen(t, s.base)
	if len(s.continues) == frame.MaxContinues {
		// An incarnation that sent nothing need not be named: a program may restart often while a session is unused.
		if !silent || s.continues[len(s.continues)-1].Fork != was.Fork {
			s.reset(t, 0, "own-state-stale")
		}
		return
	}
	s.continues = append(s.continues[:len(s.continues):len(s.continues)], was)
	kept := []frame.Continue{was}
	for i := len(s.earlierIncs) - 1; i >= 0 && len(kept) < frame.MaxContinues && s.earlierIncs[i].Fork-1 > s.base; i-- {
		kept = append([]frame.Continue{s.earlierIncs[i]}, kept...)
	}
	s.earlierIncs = kept
}

// inCurrentStream reports whether the chunk with this number in incarnation inc is also a chunk of the current stream.
// A peer that has not yet learned of a restore names the earlier incarnation in its REFUSE and TAKEN chunks, and those
// may arrive late.
func (s *Session) inCurrentStream(inc, number uint64) bool {
	if inc == s.inc {
		return true
	}
	for _, entry := range s.earlierIncs {
		if entry.Inc == inc {
			return number < entry.Fork
		}
	}
	return false
}

// restoreReceiving moves the receive half back to done. The host has lost the later chunks, and the peer resends them.
func (s *Session) restoreReceiving() {
	s.restoredPending = append(s.pending.list(), s.restoredPending...)
	s.again = max(s.again, s.handedOver())
	s.rseen = s.done()
	s.pending = fifo[pendingReceipt]{}
	s.pendingCost = 0
	for i := len(s.defined) - 1; i >= 0 && s.defined[i].number > s.rseen; i-- {
		s.incoming[s.defined[i].flow] = s.defined[i].before
	}
	s.defined = nil
	s.buffer = reorderBuffer{}
	s.bufferCost = 0
	s.open = partialMessage{}
	s.ackAt = 0
	s.ackChunks = 0
	s.ackBytes = 0
	s.lastFrameAt = 0
}

// flowUndo is an undo record for a DEF chunk above done. before is what the flow's index meant until that chunk.
type flowUndo struct {
	number, flow uint64
	before       inflow
}

// trimDefined drops the undo records up to done, which no restore needs.
func (s *Session) trimDefined() {
	n := 0
	done := s.done()
	for n < len(s.defined) && s.defined[n].number <= done {
		n++
	}
	s.defined = s.defined[n:]
}

// compactDefined bounds the undo log while done does not advance. A restore goes back to the start of a pending
// message, so it needs only the first definition of each flow after each pending message.
func (s *Session) compactDefined(flows int) {
	s.trimDefined()
	if len(s.defined) <= 2*flows {
		return
	}
	owed := s.pending.list()
	kept := s.defined[:0]
	before := 0
	keptAfter := make([]int, len(s.incoming))
	for _, d := range s.defined {
		for before < len(owed) && owed[before].end < d.number {
			before++
		}
		if keptAfter[d.flow] != before {
			keptAfter[d.flow] = before
			kept = append(kept, d)
		}
	}
	s.defined = kept
}

// recall removes and returns the entry that an earlier run had for the message in these chunks. Up to Session.again, a
// message without an entry was already taken or known to have expired, and must not be handed over.
func (s *Session) recall(begin, end uint64) (o pendingReceipt, ok bool) {
	for i, entry := range s.restoredPending {
		if entry.begin == begin && entry.end == end {
			s.restoredPending = append(s.restoredPending[:i:i], s.restoredPending[i+1:]...)
			return entry, true
		}
	}
	return pendingReceipt{}, false
}

// trimRestoredPending drops the entries of restoredPending whose chunks have arrived again without forming a message,
// as tombstones do.
func (s *Session) trimRestoredPending() {
	for len(s.restoredPending) > 0 && s.restoredPending[0].end <= s.rseen {
		s.restoredPending = s.restoredPending[1:]
	}
}

// handledEnd returns the highest number that was taken out of order, or that an earlier run took or refused.
func (s *Session) handledEnd() uint64 {
	for i := len(s.restoredPending) - 1; i >= 0; i-- {
		if s.restoredPending[i].state != handed {
			return max(s.restoredPending[i].end, s.acks.takenEnd)
		}
	}
	return s.acks.takenEnd
}

// forgetFrom discards the records of the chunks that an earlier run received from number fork on. The peer does not
// remember sending those chunks, and will reuse their numbers.
func (s *Session) forgetFrom(fork uint64) {
	s.again = min(s.again, fork-1)
	for n := len(s.restoredPending); n > 0 && s.restoredPending[n-1].end >= fork; n-- {
		s.restoredPending = s.restoredPending[:n-1]
	}
}
