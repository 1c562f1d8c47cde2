package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// partialMessage is the incoming message that is being reassembled.
type partialMessage struct {
	begun       bool
	first, last uint64
	size        int
	flow        uint64
	tooBig      bool
}

// inflow is a flow of the peer's stream. After a refusal with RefuseMoved, the flow refuses all messages until the peer
// defines it again. The new DEF follows every message that the peer sent before it learned of the move, so no message
// overtakes a refused one.
type inflow struct {
	flow
	defined bool
	moved   bool
}

// done returns the number up to which all messages were taken or refused. It never lies inside a message.
func (s *Session) done() uint64 {
	if s.pending.len() > 0 {
		return s.pending.list()[0].begin - 1
	}
	if s.open.begun {
		return s.open.first - 1
	}
	return s.rseen
}

// receiveHalf processes the chunks that a frame carries of the peer's stream (rules F1 to F4).
func (s *Session) receiveHalf(t *Table, pt *path, h *frame.Header, src, dst, number uint64) {
	if dst != 0 && dst != s.inc { // F1
		return
	}
	if src != s.rinc { // F2
		followed := false
		if h.Long {
			followed = s.follow(t, &h.Hello)
		}
		if !followed {
			s.helloDue = true
			return
		}
	}
	if len(h.Chunks) == 0 {
		return
	}
	s.peer.chunkMoved(t, h)
	s.ackLater.received.note(h)
	last := h.First + uint64(len(h.Chunks)) - 1
	s.arrivedBy(t, pt, last)
	if h.AckNow {
		s.ackNow.asked = last
	}
	offset := 0
	for i := range h.Chunks {
		s.bufferChunk(t, pt, h.First+uint64(i), &h.Chunks[i], number, offset)
		offset += h.Chunks[i].Length
	}
	s.processInOrder(t)
	s.growReceiveWindow(t, offset+len(h.Chunks)*chunkCost)
	switch {
	case !s.ackEarly(t):
	case s.pending.len() > 0:
		s.ackBy(t.now + t.numbers.AckTaking) // wait briefly for the listeners, so that one frame carries seen and done
	default:
		s.ackBy(t.now)
	}
}

// follow switches the receive half to the stream that the hello names, and reports whether that was possible.
func (s *Session) follow(t *Table, h *frame.Hello) bool {
	position := s.handedOver()
	for _, entry := range h.Continues {
		if entry.Inc == s.rinc && h.Base <= position {
			if max(position, s.handledEnd()) < entry.Fork {
				s.forgetFrom(entry.Fork)
				s.continueAfter(t, h.Src, position)
				return true
			}
			// This side got more messages than the peer remembers sending. Counting them all as taken moves done past
			// the fork, which shows the peer that its state is stale (rule S2).
			s.takeAll(t)
		}
	}
	root := h.Src
	if len(h.Continues) > 0 {
		root = h.Continues[0].Inc
	}
	if h.Base != 0 || len(h.Continues) > 0 && s.rinc >= root && s.rinc != 0 {
		return false
	}
	if s.rinc != 0 || resetsOf(root) > 0 {
		t.act(&Gap{Session: s.id, Peer: s.peer.url})
	}
	first := s.rinc == 0
	s.continueAfter(t, h.Src, 0)
	s.pending = fifo[pendingReceipt]{}
	s.pendingCost = 0
	s.restoredPending = nil
	s.again = 0
	s.incoming = nil
	s.defined = nil
	s.acks.takenEnd = 0
	s.acks.ackedBy = 0
	if !first {
		s.epoch++
	}
	return true
}

// handedOver returns the number up to which complete messages were handed over, whether taken or not.
func (s *Session) handedOver() uint64 {
	if s.open.begun {
		return s.open.first - 1
	}
	return s.rseen
}

// continueAfter drops all incomplete input, and continues with stream inc after chunk number seen.
func (s *Session) continueAfter(t *Table, inc, seen uint64) {
	if s.open.begun {
		t.act(&Drop{Session: s.id, First: s.held(s.open.first), Last: s.held(s.open.last)})
	}
	s.dropBuffer(t)
	s.open = partialMessage{}
	s.rinc = inc
	s.rseen = seen
}

// held returns the number under which the host keeps chunk n. It includes the epoch, because chunks of an ended stream
// may still wait for their listener when the next stream starts at 1.
func (s *Session) held(n uint64) uint64 { return s.epoch<<40 + n }

func (s *Session) dropBuffer(t *Table) {
	for n := s.rseen + 1; s.buffer.count > 0; n++ {
		if a, here := s.buffer.get(n); here {
			s.buffer.remove(n)
			if a.length > 0 {
				t.act(&Drop{Session: s.id, First: s.held(n), Last: s.held(n)})
			}
		}
	}
	s.bufferCost = 0
}

// bufferChunk puts chunk n in the reorder buffer, if the windows allow it. Of two chunks with one number, the first
// counts. number and offset locate the chunk's payload: they are the host's ID of the frame, and the position in it.
func (s *Session) bufferChunk(t *Table, pt *path, n uint64, ch *frame.Chunk, number uint64, offset int) {
	if n <= s.rseen {
		s.ackAt = t.now // a duplicate: the peer has not received the acknowledgement
		s.counters.repeated++
		return
	}
	if s.buffer.has(n) {
		s.ackAt = t.now
		s.counters.repeated++
		return
	}
	cost := ch.Length + chunkCost
	next := n == s.rseen+1
	if n > s.rseen+t.numbers.reach() || !next && s.bufferCost+cost > s.receiveWindow(t) {
		return
	}
	s.trimDefined()
	limit := s.receiveWindow(t) + t.numbers.Largest
	if s.acks.enabled {
		limit += sharedLimits*t.numbers.Window + t.numbers.Largest
	}
	if s.pendingCost+s.open.size+len(s.defined)*chunkCost > limit {
		return // the peer exceeds the window
	}
	s.buffer.put(s.rseen, n, ch, pt.relay == nil)
	s.bufferCost += cost
	if ch.Length > 0 {
		a := t.pooled.hold.Lend()
		if a == nil {
			a = t.pooled.hold.Add(new(Hold))
		}
		*a = Hold{s.id, s.held(n), number, offset, ch.Length}
		t.act(a)
	}
	s.ackChunks++
	s.ackBytes += ch.Length
	delay := t.numbers.AckDelay
	if s.ackLater.received != 0 {
		delay = max(delay, t.numbers.AckLater)
	}
	s.ackBy(t.now + delay)
}

// ackBy schedules an acknowledgement for time at, unless one is due earlier.
func (s *Session) ackBy(at uint64) {
	if s.ackAt == 0 || at < s.ackAt {
		s.ackAt = at
	}
}

// ackEarly reports whether enough has arrived since the last acknowledgement to send the next one early.
func (s *Session) ackEarly(t *Table) bool {
	return s.ackChunks >= t.numbers.AckChunks || s.ackBytes >= t.numbers.AckBytes
}

// processInOrder processes the buffered chunks that are next in sequence (rule F4).
func (s *Session) processInOrder(t *Table) {
	for {
		n := s.rseen + 1
		a, here := s.buffer.get(n)
		if !here {
			return
		}
		var ch frame.Chunk
		if a.flags.Control() {
			ch = s.buffer.chunk(n)
		}
		s.buffer.remove(n)
		s.bufferCost -= a.length + chunkCost
		s.rseen = n
		switch {
		case a.flags&frame.Def != 0:
			s.define(n, &ch, t.numbers.Flows)
		case a.flags&frame.Refuse != 0:
			s.refusedByPeer(t, &ch)
		case a.flags&frame.Taken != 0:
			s.takenByPeer(t, n, &ch)
		default:
			s.reassemble(t, n, a)
			if last := s.pending.len() - 1; last >= 0 && !s.open.begun && s.pending.list()[last].end != n {
				s.reportBehind(last) // the chunk reached no listener, but counts against the sender's window
			}
		}
		s.trimRestoredPending()
	}
}

// reassemble adds a content chunk to the message being reassembled, or discards that message at a tombstone.
func (s *Session) reassemble(t *Table, n uint64, a bufferedChunk) {
	if a.flags&(frame.Tomb|frame.Begin) != 0 {
		s.dropOpen(t)
	}
	switch {
	case a.flags&frame.Tomb != 0:
		return
	case a.flags&frame.Begin != 0:
		s.open = partialMessage{begun: true, first: n, flow: uint64(a.flow)}
	case !s.open.begun:
		if a.length > 0 {
			t.act(&Drop{Session: s.id, First: s.held(n), Last: s.held(n)})
		}
		return
	}
	s.noteArrival(t.now, a.flags&frame.Begin != 0)
	s.open.last = n
	s.open.size += a.length
	s.open.tooBig = s.open.tooBig || s.open.size > t.numbers.Largest+Preface
	if s.open.tooBig {
		t.act(&Drop{Session: s.id, First: s.held(s.open.first), Last: s.held(n)})
		s.open.size = 0
	}
	if a.flags&frame.End != 0 {
		s.handOver(t, a.direct)
	}
}

func (s *Session) define(n uint64, ch *frame.Chunk, most int) {
	from, err1 := address.Parse(ch.From)
	to, err2 := address.Parse(ch.To)
	if ch.Flow >= uint64(most) {
		return
	}
	for uint64(len(s.incoming)) <= ch.Flow {
		s.incoming = append(s.incoming, inflow{})
	}
	s.defined = append(s.defined, flowUndo{n, ch.Flow, s.incoming[ch.Flow]})
	s.incoming[ch.Flow] = inflow{flow: flow{from, to}, defined: err1 == nil && err2 == nil}
}

// inflow returns the flow with that index, or an undefined flow if there is none.
func (s *Session) inflow(index uint64) *inflow {
	if index < uint64(len(s.incoming)) {
		return &s.incoming[index]
	}
	return &inflow{}
}

// markMoved marks as moved the flow that index stood for at chunk n. The index may have been redefined since.
func (s *Session) markMoved(index, n uint64) {
	in := s.inflow(index)
	for i := range s.defined {
		if d := &s.defined[i]; d.flow == index && d.number > n {
			d.before.moved = true
			if d.before.flow != in.flow {
				return
			}
			break
		}
	}
	in.moved = true
}

func (s *Session) dropOpen(t *Table) {
	if s.open.begun && !s.open.tooBig {
		t.act(&Drop{Session: s.id, First: s.held(s.open.first), Last: s.held(s.open.last)})
	}
	s.open = partialMessage{}
}

// handOver emits Arrived for the reassembled message, unless it must be refused or was handled before a restore.
func (s *Session) handOver(t *Table, direct bool) {
	o := s.open
	s.open = partialMessage{}
	again := false
	if o.last <= s.again {
		entry, ok := s.recall(o.first, o.last)
		if !ok || entry.state != handed {
			if !o.tooBig {
				t.act(&Drop{Session: s.id, First: s.held(o.first), Last: s.held(o.last)})
			}
			if ok {
				s.restorePending(t, entry)
			}
			return
		}
		again = true
	}
	s.pending.add(pendingReceipt{begin: o.first, end: o.last, cost: o.size, flow: o.flow, again: again})
	s.pendingCost += o.size
	in := s.inflow(o.flow)
	if !in.defined || o.tooBig || in.moved {
		if !o.tooBig {
			t.act(&Drop{Session: s.id, First: s.held(o.first), Last: s.held(o.last)})
		}
		code := uint8(RefuseUnsupported)
		if in.moved {
			code = RefuseMoved
		}
		s.refuse(o.last, code)
		return
	}
	a := t.pooled.arrived.Lend()
	if a == nil {
		a = t.pooled.arrived.Add(new(Arrived))
	}
	*a = Arrived{
		Receipt: Receipt{s.id, s.epoch, o.last}, First: s.held(o.first), Last: s.held(o.last),
		Peer: s.peer.url, From: in.from, To: in.to, Direct: direct,
	}
	t.act(a)
}

// refusedByPeer processes a REFUSE chunk: the peer has rejected a message from this side.
func (s *Session) refusedByPeer(t *Table, a *frame.Chunk) {
	if !s.inCurrentStream(a.Inc, a.Number) {
		return
	}
	outcome := PeerUnsupported
	switch a.Code &^ refuseAgain {
	case RefuseNoListener:
		outcome = PeerNoListener
	case RefuseMoved:
		outcome = PeerMoved
	case RefuseNotBound:
		outcome = PeerNotBound
	case RefuseForbidden:
		outcome = PeerForbidden
	}
	for _, m := range s.outstanding.list() {
		if m.end == a.Number {
			m.settle(t, outcome, a.Code&refuseAgain != 0)
			s.makeTombstones(m)
			if outcome == PeerMoved {
				s.pullBack(t, m)
			}
			return
		}
	}
}

// pullBack is called when the peer has refused m because its address has moved. It returns the queued messages for that
// endpoint to the owner, so that they can follow m in order.
func (s *Session) pullBack(t *Table, m *message) {
	s.flows.forget(flow{m.From, m.To})
	s.giveBack(t, m.To.Entity())
}

// giveBack settles all queued messages for an endpoint as Unsent.
func (s *Session) giveBack(t *Table, entity address.Address) {
	for _, q := range append([]*message(nil), s.queue.list()...) {
		if q.To.Within(entity) {
			s.unqueue(t, q)
			q.settle(t, Unsent, false)
		}
	}
}
