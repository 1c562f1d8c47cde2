package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/order"
)

// moveSeen sets seen to n, within the range of unreleased chunks. seen may go back if the peer has restarted.
func (out *sendHalf) moveSeen(v *env, n uint64) (advanced bool) {
	n = min(max(n, out.base), out.next-1)
	if n == out.seen {
		return false
	}
	out.unseenCost += out.chunks.cost(n, out.seen) - out.chunks.cost(max(out.seen, out.base), n)
	before := out.seen
	out.seen = n
	if n < before {
		return false
	}
	out.noteSeen(v.now, before)
	out.chunks.compact(out.seen, v.numbers.reach())
	return true
}

// release advances base to done. It frees the chunks between them, and settles the messages that end among them.
func (out *sendHalf) release(v *env, done uint64) {
	out.undoneCost -= out.chunks.cost(out.base, done)
	out.unseenCost -= out.chunks.cost(max(out.base, out.seen), done)
	out.chunks.release(done)
	out.base = done
	n := 0
	for _, m := range out.outstanding.list() {
		if m.end > done {
			break
		}
		n++
		out.delivered(v, m)
	}
	out.outstanding.drop(n)
}

// delivered settles and frees a message that the peer is done with. No chunk may refer to it any more.
func (out *sendHalf) delivered(v *env, m *message) {
	out.acknowledged++
	if !m.settled {
		out.peerFull = false
	}
	out.limits.acknowledged(m, out.sendWindow(v), v.now)
	m.leave(v, Delivered, false)
	v.spare.Give(m)
}

// takenByPeer settles the messages that end in the range of TAKEN chunk n.
func (out *sendHalf) takenByPeer(v *env, n uint64, ch *frame.Chunk) {
	list := out.outstanding.list()
	first := order.Search(len(list), func(i int) bool { return list[i].end+ch.Count > ch.Number })
	last := first
	for ; last < len(list) && list[last].end <= ch.Number; last++ {
		m := list[last]
		if !out.handshake.inCurrentStream(ch.Inc, m.end) {
			break
		}
		out.erase(m)
		out.ackedEnd = max(out.ackedEnd, m.end)
		out.ackedBy = max(out.ackedBy, n)
		out.delivered(v, m)
	}
	out.outstanding.cut(first, last)
}

// forgotten reports whether a new run of the peer has lost messages that it acknowledged out of order. The peer's saved
// state has those messages if it also has the last TAKEN chunk. followed is the incarnation that this side receives.
func (out *sendHalf) forgotten(h *frame.Header, followed uint64) bool {
	for _, entry := range h.Hello.Continues {
		if entry.Inc == followed && entry.Fork > out.ackedBy {
			return false
		}
	}
	return out.ackedEnd > h.Done
}

// forgetLastTaken is called when a new stream of the peer replaces the one that had the last TAKEN chunk.
func (out *sendHalf) forgetLastTaken() { out.ackedBy = 0 }

// refusedByPeer processes a REFUSE chunk: the peer has rejected a message from this side.
func (out *sendHalf) refusedByPeer(v *env, a *frame.Chunk) {
	if !out.handshake.inCurrentStream(a.Inc, a.Number) {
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
	case RefuseFull:
		outcome = PeerFull
		out.peerFull = true
	case RefuseFailed:
		outcome = PeerFailed
	}
	for _, m := range out.outstanding.list() {
		if m.end == a.Number {
			m.settle(v, outcome, a.Code&refuseAgain != 0)
			out.makeTombstones(m)
			if outcome == PeerMoved {
				// The owner gets back the queued messages for that endpoint, so that they can follow m in order.
				out.flows.forget(flow{m.From, m.To})
				out.giveBack(v, m.To.Entity())
			}
			return
		}
	}
}

// giveBack settles all queued messages for an endpoint as Unsent.
func (out *sendHalf) giveBack(v *env, entity address.Address) {
	for _, q := range append([]*message(nil), out.queue.list()...) {
		if q.To.Within(entity) {
			out.unqueue(v, q)
			q.settle(v, Unsent, false)
		}
	}
}

// cancelPart settles the partly sent message as not delivered. A final tombstone tells the receiver that the rest will
// not come.
func (out *sendHalf) cancelPart(v *env, outcome Outcome) {
	m := out.part
	out.part = nil
	out.makeTombstones(m)
	out.number(chunk{flags: tombEnd, message: m})
	m.end = out.next - 1
	out.outstanding.add(m)
	m.settle(v, outcome, false)
}

// settleMoved settles, in order, the messages in flight to an endpoint that has moved away from a peer that is gone.
// Those that cannot have been delivered are Unsent, so that they follow the endpoint.
func (out *sendHalf) settleMoved(v *env, entity address.Address) {
	for _, m := range out.outstanding.list() {
		if !m.settled && m.To.Within(entity) {
			out.makeTombstones(m)
			if out.probe.cancels(m) {
				m.settle(v, Unsent, false)
			} else {
				m.settle(v, ExpiredNoRuntime, true)
			}
		}
	}
	if m := out.part; m != nil && m.To.Within(entity) {
		out.cancelPart(v, Unsent)
	}
}

// abandon settles all posted messages with outcome o, and drops them.
func (out *sendHalf) abandon(v *env, o Outcome) {
	duplicate := o == Superseded // the duplicate may have restored these queued messages, and may deliver them
	returned := o == Legacy || o == Discarded || (o == PeerForbidden || o == NotEncrypted) && out.probe.frames == 0
	for _, m := range out.outstanding.list() {
		m.leave(v, o, !returned)
	}
	if out.part != nil {
		out.part.settle(v, o, duplicate)
	}
	for _, m := range out.queue.list() {
		m.settle(v, o, duplicate)
	}
	out.outstanding = fifo[*message]{}
	out.part = nil
	out.queue = fifo[*message]{}
	out.queueBytes = 0
}

// dropExpired frees the outstanding messages, all of which must have their outcome.
func (out *sendHalf) dropExpired(v *env) {
	if out.outstanding.len() > 0 {
		for _, m := range out.outstanding.list() {
			out.erase(m)
			m.leave(v, Expired, true)
		}
		out.chunks.compact(out.next-1, 0)
	}
	out.outstanding = fifo[*message]{}
}

// makeTombstones turns all chunks of m into tombstones, so that its content is no longer needed.
func (out *sendHalf) makeTombstones(m *message) {
	for n := max(m.begin, out.base+1); n < out.next; n++ {
		c := out.chunks.change(n)
		if c.message != m {
			break
		}
		cost := c.length
		c.flags |= tomb
		c.offset = 0
		c.length = 0
		out.undoneCost -= cost
		if n > out.seen {
			out.unseenCost -= cost
		}
	}
}

// erase turns m into tombstones, and removes the references to it from its chunks.
func (out *sendHalf) erase(m *message) {
	out.makeTombstones(m)
	for i := max(m.begin, out.base+1); i <= m.end; i++ {
		*out.chunks.change(i) = chunk{flags: tomb}
	}
}
