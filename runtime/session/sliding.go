package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// slowArrival is how long, in ms, a message must have been arriving before its chunks show a backlog at the peer.
const slowArrival = 250

// progress records when a session last moved data. Sliding deadlines count from it (timers.md).
type progress struct {
	seenAt    uint64 // when seen last advanced
	begunAt   uint64 // when the first chunk of the latest incoming message arrived
	backlogAt uint64 // when a chunk last arrived of a message that had begun slowArrival before
}

func (p *progress) snapshot(c *snapshot.Codec) {
	if c.Since(15) {
		c.Uint64(&p.seenAt)
		c.Uint64(&p.begunAt)
		c.Uint64(&p.backlogAt)
	}
}

// noteSeen records that the peer has received the chunks above from, up to seen.
func (s *Session) noteSeen(now, from uint64) {
	s.progress.seenAt = now
	for n := max(from, s.base) + 1; n <= s.seen; n++ {
		if m := s.chunks.at(n).message; m != nil {
			m.seenAt = now
		}
	}
}

// noteArrival records a chunk of the message that is being reassembled.
func (s *Session) noteArrival(now uint64, first bool) {
	if first {
		s.progress.begunAt = now
	} else if now >= s.progress.begunAt+slowArrival {
		s.progress.backlogAt = now
	}
}

// SocketMoved reports that the socket to this runtime's node moved part of a backlog at that time.
func (t *Table) SocketMoved(at uint64) { t.socketMovedAt = max(t.socketMovedAt, at) }

// SocketMovedAt returns the latest time that was reported with SocketMoved.
func (t *Table) SocketMovedAt() uint64 { return t.socketMovedAt }

// AnswerProgress returns when a backlog last moved that an answer from the peer may wait behind. Ordinary traffic from
// the peer does not count, or a lost answer would never be noticed.
func (t *Table) AnswerProgress(url address.Address) (at uint64) {
	p := t.peers[url]
	if p == nil {
		return 0
	}
	for _, s := range p.sessions {
		at = max(at, s.progress.backlogAt, s.socketProgress(t))
	}
	return at
}

// socketProgress returns when this runtime's socket or the peer's last moved a backlog, if the session uses those.
func (s *Session) socketProgress(t *Table) uint64 {
	pt := s.use[0]
	if pt == nil || pt.relay == nil || s.peer.absent {
		return 0
	}
	return max(t.socketMovedAt, s.peerProgress())
}

// peerProgress returns when the node last reported that the peer's socket moves a backlog.
func (s *Session) peerProgress() uint64 {
	if s.use[0] == nil {
		return 0
	}
	return s.use[0].flight.queuedAt
}

// slide postpones a sliding deadline if there was progress within its length, and reports whether it did.
func (m *message) slide(t *Table) bool {
	if m.Sliding == 0 {
		return false
	}
	at := m.lastProgress(t) + m.Sliding
	if at <= t.now {
		return false
	}
	m.at = at
	t.deadlines.Add(m.at, m.id, m)
	return true
}

// lastProgress returns when the message, or what it waits behind, last moved. A message that waits for a listener
// gains nothing from other traffic, so a stalled listener is noticed in time.
func (m *message) lastProgress(t *Table) uint64 {
	s := m.session
	if m.begin == 0 && m.receiver.unacked > s.sendWindow(t) {
		m = s.lastSentTo(m.receiver, m)
	}
	if m.end != 0 && m.end <= s.seen {
		return max(m.seenAt, s.peerProgress()) // the peer may have to ask its node who the sender is
	}
	return max(s.progress.seenAt, s.socketProgress(t))
}

// lastSentTo returns the latest message in flight to a receiver, or fallback if there is none.
func (s *Session) lastSentTo(r *receiver, fallback *message) *message {
	if s.part != nil && s.part.receiver == r {
		return s.part
	}
	list := s.outstanding.list()
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].receiver == r {
			return list[i]
		}
	}
	return fallback
}
