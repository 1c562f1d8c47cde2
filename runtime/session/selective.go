package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/order"
)

// selectiveAcks is the state of the TAKEN chunks. While a listener is busy with one message, done cannot advance, and
// TAKEN chunks acknowledge the later messages (session.md, Selective acknowledgements).
type selectiveAcks struct {
	enabled  bool   // the peer's hello announces support for TAKEN
	due      bool   // an entry of pending may have its report flag set
	takenEnd uint64 // the highest number of the peer's stream that was taken out of order
	ackedEnd uint64 // the highest number of this side's stream that a TAKEN acknowledged
	ackedBy  uint64 // the number of the last TAKEN in the peer's stream
}

// forgotten reports whether a new run of the peer has lost messages that it acknowledged out of order. The peer's saved
// state has those messages if it also has the last TAKEN chunk. followed is the incarnation that this side receives.
func (a *selectiveAcks) forgotten(h *frame.Header, followed uint64) bool {
	for _, entry := range h.Hello.Continues {
		if entry.Inc == followed && entry.Fork > a.ackedBy {
			return false
		}
	}
	return a.ackedEnd > h.Done
}

// reportBehind schedules a TAKEN for the numbers between pending entry i and the next one.
func (s *Session) reportBehind(i int) {
	s.pending.list()[i].report = true
	s.acks.due = true
}

// reportsDue reports whether a TAKEN chunk is due and may be numbered. TAKEN chunks have a higher limit than the
// window, so that content cannot block them.
func (s *Session) reportsDue(t *Table) bool {
	return s.acks.due && s.acks.enabled && s.unseenCost <= 2*t.numbers.Window+t.numbers.PeerWindow
}

// numberReport numbers the next TAKEN chunk, if there is one and it fits in room.
func (s *Session) numberReport(t *Table, room int) bool {
	list := s.pending.list()
	for i := range list {
		if !list[i].report {
			continue
		}
		last := s.handedOver()
		if i+1 < len(list) {
			last = list[i+1].begin - 1
		}
		c := chunk{flags: frame.Taken, control: &controlFields{inc: s.rinc, end: last, count: last - list[i].end}}
		if d := c.describe(); d.Size() > room {
			return false
		}
		list[i].report = false
		if c.control.count > 0 {
			s.number(t, c)
			return true
		}
	}
	s.acks.due = false
	return false
}

// takenByPeer settles the messages that end in the range of TAKEN chunk n.
func (s *Session) takenByPeer(t *Table, n uint64, ch *frame.Chunk) {
	list := s.outstanding.list()
	first := order.Search(len(list), func(i int) bool { return list[i].end+ch.Count > ch.Number })
	last := first
	for ; last < len(list) && list[last].end <= ch.Number && s.inCurrentStream(ch.Inc, list[last].end); last++ {
		m := list[last]
		s.erase(m)
		s.acks.ackedEnd = max(s.acks.ackedEnd, m.end)
		s.acks.ackedBy = max(s.acks.ackedBy, n)
		s.delivered(t, m)
	}
	s.outstanding.cut(first, last)
}
