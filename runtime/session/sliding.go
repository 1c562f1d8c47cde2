package session

import "github.com/hyroute/hyroute/runtime/address"

// slowArrival is how long, in ms, a message must have been arriving before its chunks show a backlog at the peer.
const slowArrival = 250

// noteSeen records that the peer has received the chunks above from, up to seen.
func (out *sendHalf) noteSeen(now, from uint64) {
	out.seenAt = now
	for n := max(from, out.base) + 1; n <= out.seen; n++ {
		if m := out.chunks.at(n).message; m != nil {
			m.seenAt = now
			m.mark()
		}
	}
}

// noteArrival records a chunk of the message that is being reassembled.
func (in *receiveHalf) noteArrival(now uint64, first bool) {
	if first {
		in.begunAt = now
	} else if now >= in.begunAt+slowArrival {
		in.backlogAt = now
	}
}

// SocketMoved reports that the socket to this runtime's node moved part of a backlog at that time.
func (t *Table) SocketMoved(at uint64) { t.socketMovedAt = max(t.socketMovedAt, at) }

// SocketMovedAt returns the latest time that was reported with SocketMoved.
func (t *Table) SocketMovedAt() uint64 { return t.socketMovedAt }

// AnswerProgress returns when a backlog last moved that an answer from the peer may wait behind. Ordinary traffic from
// the peer does not count, or a lost answer would never be noticed.
func (t *Table) AnswerProgress(url address.Address) (at uint64) {
	p := t.peers.byURL[url]
	if p == nil {
		return 0
	}
	for _, s := range p.sessions {
		at = max(at, s.in.backlogAt, s.socketProgress(&t.env))
	}
	return at
}

// socketProgress returns when this runtime's socket or the peer's last moved a backlog, if the session uses those.
func (s *Session) socketProgress(v *env) uint64 {
	pt := s.tx.use[0]
	if pt == nil || pt.channel != nil || s.peer.absent {
		return 0
	}
	return max(v.socketMovedAt, s.tx.use.peerProgress())
}

// peerProgress returns when the node last reported that the peer's socket moves a backlog.
func (l *pathList) peerProgress() uint64 {
	if l[0] == nil {
		return 0
	}
	return l[0].flight.queuedAt
}

// slide postpones a sliding deadline if there was progress within its length, and reports whether it did.
func (m *message) slide(v *env) bool {
	if m.Sliding == 0 {
		return false
	}
	at := m.lastProgress(v) + m.Sliding
	if at <= v.now {
		return false
	}
	m.at = at
	m.mark()
	v.deadlines.add(m)
	return true
}

// lastProgress returns when the message, or what it waits behind, last moved. A message that waits for a listener
// gains nothing from other traffic, so a stalled listener is noticed in time.
func (m *message) lastProgress(v *env) uint64 {
	s := m.session
	if m.begin == 0 && m.receiver.unacked > s.out.sendWindow(v) {
		m = s.out.lastSentTo(m.receiver, m)
	}
	if m.end != 0 && m.end <= s.out.seen {
		return max(m.seenAt, s.tx.use.peerProgress()) // the peer may have to ask its node who the sender is
	}
	return max(s.out.seenAt, s.socketProgress(v))
}

// lastSentTo returns the latest message in flight to a receiver, or fallback if there is none.
func (out *sendHalf) lastSentTo(r *receiver, fallback *message) *message {
	if out.part != nil && out.part.receiver == r {
		return out.part
	}
	list := out.outstanding.list()
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].receiver == r {
			return list[i]
		}
	}
	return fallback
}
