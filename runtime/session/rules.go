package session

import "github.com/hyroute/hyroute/runtime/frame"

// receive processes a frame by the rules of session.md 3.3, in their order. The labels R1 to F4 name those rules.
func (s *Session) receive(t *Table, pt *path, h *frame.Header, number uint64, size int) {
	if s.superseded {
		return
	}
	s.peer.markPresent(t, "heard")
	s.lastUse = t.now
	src := s.pinc
	dst := s.inc
	have := s.inc
	if h.Long {
		src = h.Hello.Src
		dst = h.Hello.Dst
		have = h.Hello.Have
	}
	switch {
	case h.Long && src < s.pinc: // R1
		s.scheduleHello()
		if dst > s.inc {
			s.reset(t, dst, "name-taken")
		}
		return
	case !h.Long && (s.pinc == 0 || h.Tag != s.tag().in): // R2
		s.scheduleHello()
		return
	}
	wasSuspected := s.probe.pending
	s.probe.confirm()
	selective := h.Hello.Features&frame.FeatureTaken != 0
	upgraded := selective && !s.acks.enabled && s.pinc != 0
	isNew := false
	bound := false
	moved := src != s.pinc
	if moved { // R3
		isNew = runIDOf(src) != runIDOf(s.pinc)
		bound = s.knows || s.base > 0 || s.pinc != 0 && s.next > 1 && !listsInc(h.Hello.Continues, s.pinc)
		s.pinc = src
		s.knows = false
		if isNew && bound {
			s.peer.suspectStateLoss(s, wasSuspected)
		}
	}
	if h.Long {
		s.window = int(min(h.Hello.Window, uint64(max(t.numbers.Window, t.numbers.PeerWindow))))
		s.largest = int(min(h.Hello.Largest, uint64(t.numbers.Largest)))
		s.acks.enabled = selective
		s.limits.blocked = 0
		s.ackNow.understood = h.Hello.Features&frame.FeatureAckNow != 0
		s.ackLater.understood = h.Hello.Features&frame.FeatureAckLater != 0
	}
	s.sendHalf(t, h, dst, have, moved, isNew, bound)
	if upgraded {
		s.scheduleHello() // the peer's saved state does not record the features of this side
	}
	if h.Pong != 0 {
		p, known := pt.receivePong(t, h.Pong)
		if known && pt.relay != nil {
			s.finishLossCheck(t, pt, p)
		}
	}
	if len(h.Chunks) > 0 {
		pt.flight.Heard(&t.congestion, t.now)
	}
	s.receiveHalf(t, pt, h, src, dst, number)
	if h.Long && (dst != s.inc || have != s.inc) && s.long() {
		s.helloDue = true // the peer does not know this runtime or its current stream
	}
	if h.Ping != 0 {
		pad := 0
		// A large PING gets a large answer, unless a large PING of this side is in flight. A channel keeps order, so a
		// small answer behind that PING proves as much as a large one.
		if len(h.Chunks) == 0 && size > t.numbers.Probe/2 && !pt.largeInFlight() {
			pad = t.numbers.Probe
		}
		answer := bareFrame{pong: h.Ping, pad: pad}
		// A peer that has replaced its socket sends a PING. Asking back finds the loss even without the node's notice.
		if h.Pong == 0 && pt.mayHaveLostNotice(t) {
			answer.ping = pt.newPing(t, false)
		}
		s.transmitBare(t, pt, answer)
	}
}

// sendHalf applies the peer's report about this side's stream (rules S1 to S7). dst is this side's newest incarnation
// that the peer knows, and have is the one whose stream the peer follows. moved means that the peer's incarnation has
// changed, and isNew that its run has changed too. bound means that the peer's previous run may have received part of
// this stream.
func (s *Session) sendHalf(t *Table, h *frame.Header, dst, have uint64, moved, isNew, bound bool) {
	fork := s.next
	mine := have == s.inc
	for _, entry := range s.continues {
		if entry.Inc == have {
			fork = entry.Fork
			mine = true
		}
	}
	switch top := max(dst, have); {
	case top > s.inc: // S1
		s.reset(t, top, "name-taken")
	case mine && h.Done >= fork: // S2
		s.reset(t, 0, "own-state-stale")
	case mine && h.Done < s.base: // S3
		if isNew {
			s.reset(t, 0, "peer-lost-state")
		}
	case mine && isNew && s.acks.forgotten(h, s.rinc): // S3, for selective acknowledgements
		s.reset(t, 0, "peer-lost-state")
	case mine: // S4
		// A peer whose first answer confirms chunks takes the rest of that flight too, so it needs no second copy.
		accepts := s.rinc == 0 && have == s.inc && h.Seen > s.base
		s.release(t, h.Done)
		seen := h.Seen
		if have != s.inc {
			seen = s.base // the peer goes back to done when it follows the new incarnation
		}
		if moved && !accepts {
			s.moveSeen(t, seen)
			for i := range s.cursors {
				s.rewind(s.cursors[i].path)
				if s.rinc != 0 {
					s.cursors[i].path.flight.loseAll() // those frames were addressed to the peer's old incarnation
				}
			}
		} else {
			s.moveSeen(t, max(seen, s.seen))
		}
		if have == s.inc {
			s.knows = true
			s.forceLong = false
			s.continues = nil
			s.restoredQueued = 0
		}
	case len(s.continues) > 0 && have > s.continues[0].Inc: // S5
		s.reset(t, 0, "own-state-stale")
	case isNew && bound: // S6
		if have == 0 && dst == s.inc {
			// This run of the peer has received nothing from any copy of the saved state, so the restored messages in
			// the queue cannot reach it twice.
			s.restoredQueued = 0
		}
		s.reset(t, 0, "peer-lost-state")
	}
}

func listsInc(list []frame.Continue, inc uint64) bool {
	for _, entry := range list {
		if entry.Inc == inc {
			return true
		}
	}
	return false
}

// reset starts a new send stream, with an incarnation greater than above. Messages that may have reached the peer are
// rejected as possibly delivered. So are the queued messages of a restored state that the peer has not confirmed. All
// other messages go into the new stream.
func (s *Session) reset(t *Table, above uint64, why string) {
	doubt := uint64(0)
	unsure := func(m *message) {
		if !m.settled {
			doubt++
		}
		m.leave(t, Reset, true)
	}
	var again []*message // certainly not delivered
	for _, m := range s.outstanding.list() {
		if !m.settled && len(s.continues) == 0 && why == "peer-lost-state" && s.probe.undelivered(m) {
			again = append(again, m)
		} else {
			unsure(m)
		}
	}
	s.outstanding = fifo[*message]{}
	if m := s.part; m != nil {
		s.part = nil
		if len(s.continues) > 0 {
			unsure(m)
		} else { // the last chunk was never numbered, so the peer cannot have the whole message
			again = append(again, m)
		}
	}
	for _, m := range again {
		m.sent = 0
		m.begin = 0
		m.end = 0
		s.queueBytes += m.Size
	}
	s.queue.set(append(again, s.queue.list()...))
	if len(s.continues) > 0 {
		for ; s.restoredQueued > 0; s.restoredQueued-- {
			m := s.queue.list()[0]
			unsure(m)
			s.queueBytes -= m.Size
			s.queue.drop(1)
		}
	}
	s.startOver(t, above)
	t.act(&StreamReset{Session: s.id, Peer: s.peer.url, Doubt: doubt, Reason: why})
	if why == "name-taken" {
		s.nameTaken(t)
	}
}

// startOver clears the send half and gives it a new incarnation. Pending refusals are queued again in the new stream.
func (s *Session) startOver(t *Table, above uint64) {
	s.chunks = chunkLog{}
	s.continues = nil
	s.earlierIncs = nil
	s.base = 0
	s.next = 1
	s.seen = 0
	s.restoredQueued = 0
	s.counters.top = 0
	s.unseenCost = 0
	s.undoneCost = 0
	s.knows = false
	s.controls = nil
	s.probe = restartProbe{}
	s.acks.ackedEnd = 0
	s.ackLater.sent = 0
	s.limits.recount(&t.numbers, nil, nil, s.queue.list())
	for i := range s.pending.list() {
		s.reportBehind(i) // TAKEN chunks of the old stream may not have arrived
	}
	s.flows.reset()
	s.rto = 0
	s.rtoAt = 0
	for i := range s.cursors {
		s.cursors[i].leave()
		s.cursors[i] = cursor{path: s.cursors[i].path}
		s.cursors[i].path.flight.forget(s.id, frame.MaxVarint)
	}
	s.inc = t.nextIncarnation(s.inc, above)
	t.runID = max(t.runID, runIDOf(s.inc))
	for _, list := range [][]pendingReceipt{s.pending.list(), s.restoredPending} {
		for i := range list {
			if o := &list[i]; o.state == refusing {
				o.refusalAt = 0
				s.controls = append(s.controls, s.refusal(o))
			}
		}
	}
}

// nameTaken records a name-taken reset. More than five in a minute mean that a duplicate instance of this runtime
// exists, and end the session.
func (s *Session) nameTaken(t *Table) {
	s.resets = append(s.resets, t.now)
	for len(s.resets) > 0 && s.resets[0]+60_000 <= t.now {
		s.resets = s.resets[1:]
	}
	if len(s.resets) > 5 {
		s.supersede(t)
	}
}

// supersede ends the session because a duplicate instance of this runtime exists.
func (s *Session) supersede(t *Table) {
	s.abandon(t, Superseded)
	s.dropOpen(t)
	s.dropBuffer(t)
	s.superseded = true
}

// Supersede ends the sessions with all peers in the domains for which at returns true. Call it when a duplicate
// instance has replaced this runtime at the nodes of those domains.
func (t *Table) Supersede(at func(domain string) bool) {
	for _, p := range t.inOrder() {
		if at(p.url.Domain()) {
			for _, s := range p.sessions {
				s.supersede(t)
			}
		}
	}
}
