package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	tomb    = frame.Tomb
	tombEnd = frame.Tomb | frame.End
)

// chunk is one numbered piece of the send stream.
type chunk struct {
	flags          frame.ChunkFlags
	message        *message // the message that the chunk is part of, or nil
	flow           uint64
	offset, length int
	control        *controlFields // set for control chunks only
}

// controlFields holds the fields that only control chunks have.
type controlFields struct {
	from, to address.Address // DEF
	inc, end uint64          // REFUSE, TAKEN
	count    uint64          // TAKEN
	code     uint8
}

func (c *chunk) cost() int { return c.length + chunkCost }

// describe returns the chunk's entry for a frame header.
func (c *chunk) describe() frame.Chunk {
	d := frame.Chunk{Flags: c.flags, Flow: c.flow, Length: c.length}
	if r := c.control; r != nil {
		d.From = r.from.String()
		d.To = r.to.String()
		d.Inc = r.inc
		d.Number = r.end
		d.Code = r.code
		d.Count = r.count
	}
	return d
}

// flow is a pair of sender and receiver addresses.
type flow struct{ from, to address.Address }

// flowTable assigns indexes to the flows of the send stream. When all indexes are in use, it reuses that of the least
// recently used flow.
type flowTable struct {
	index map[flow]uint64
	byUse []flow   // least recently used first
	stale []uint64 // indexes that forget has freed
	last  flow     // cache: the flow last found or defined
	at    uint64   // the index of last
}

func (f *flowTable) reset() { *f = flowTable{index: map[flow]uint64{}} }

// find returns the index of a defined flow, and marks the flow as recently used.
func (f *flowTable) find(x flow) (uint64, bool) {
	if x == f.last {
		return f.at, true
	}
	i, ok := f.index[x]
	if ok && f.byUse[len(f.byUse)-1] != x {
		for at, y := range f.byUse {
			if x == y {
				f.byUse = append(append(f.byUse[:at:at], f.byUse[at+1:]...), x)
				break
			}
		}
	}
	if ok {
		f.last = x
		f.at = i
	}
	return i, ok
}

// define gives a flow an index.
func (f *flowTable) define(x flow, limit int) uint64 {
	i := uint64(len(f.byUse))
	switch {
	case len(f.stale) > 0:
		i = f.stale[0]
		f.stale = f.stale[1:]
	case len(f.byUse) >= limit:
		i = f.index[f.byUse[0]]
		delete(f.index, f.byUse[0])
		f.byUse = f.byUse[1:]
	}
	f.index[x] = i
	f.byUse = append(f.byUse, x)
	f.last = x
	f.at = i
	return i
}

// forget removes a flow, so that its next message sends a new DEF chunk.
func (f *flowTable) forget(x flow) {
	f.last = flow{}
	if _, ok := f.index[x]; ok {
		f.stale = append(f.stale, f.index[x])
		delete(f.index, x)
		for at, y := range f.byUse {
			if x == y {
				f.byUse = append(f.byUse[:at:at], f.byUse[at+1:]...)
				break
			}
		}
	}
}

// number appends chunk c to the send stream, under the next number.
func (s *Session) number(t *Table, c chunk) {
	s.chunks.dense.add(c)
	s.next++
	s.unseenCost += c.cost()
	s.undoneCost += c.cost()
}

// roomToNumber reports whether the windows allow numbering one more content chunk. Without selective acknowledgements,
// the chunks above done must fit the window too. The oldest message is exempt from that, because a message larger than
// the window could otherwise never be completed.
func (s *Session) roomToNumber(t *Table) bool {
	window := s.sendWindow(t)
	if s.acks.enabled {
		return s.unseenCost <= window // nextQueued applies the receiver's window, to whole messages
	}
	return s.unseenCost <= window && (s.undoneCost <= window || s.part != nil && s.outstanding.len() == 0)
}

// nextQueued returns the index of the queued message that may be numbered now, or -1.
func (s *Session) nextQueued(t *Table) int {
	if s.queue.len() == 0 || s.probe.pending || !s.roomToNumber(t) {
		return -1
	}
	if !s.acks.enabled {
		return 0
	}
	window := s.sendWindow(t)
	shared := window + (sharedLimits-1)*min(window, t.numbers.Window)
	if s.limits.unacked > shared+s.largest || uint64(s.outstanding.len()) > sharedLimits*t.numbers.reach() {
		return -1
	}
	return s.limits.next(s.queue.list(), s.outstanding.list(), window, s.seen, t.now)
}

// numberNext numbers the next chunk and reports whether it did. The windows must allow the chunk, and its header entry
// and payload must fit in room. room is the space left in the frame, and full the space in an empty frame.
func (s *Session) numberNext(t *Table, room, full int) bool {
	if s.part == nil && len(s.controls) == 0 && s.reportsDue(t) {
		numbered := s.numberReport(t, room)
		if numbered {
			return true
		}
	}
	var c chunk
	switch {
	case s.part != nil:
		if !s.roomToNumber(t) {
			return false
		}
		fits := s.slice(t, &c, s.part, room-8, full-8)
		if !fits {
			return false
		}
	case len(s.controls) > 0:
		c = s.controls[0]
		if d := c.describe(); d.Size() > room && room < full {
			return false
		}
		s.controls = s.controls[1:]
		s.number(t, c)
		s.refusalNumbered(c.control.end, s.next-1)
		return true
	case s.queue.len() > 0:
		at := s.nextQueued(t)
		if at < 0 {
			return false
		}
		m := s.queue.list()[at]
		x := flow{m.From, m.To}
		i, ok := s.flows.find(x)
		if !ok {
			c = chunk{flags: frame.Def, control: &controlFields{from: m.From, to: m.To}}
			if d := c.describe(); d.Size()+8 > room && room < full {
				return false
			}
			c.flow = s.flows.define(x, t.numbers.Flows)
			s.number(t, c)
			return true
		}
		c = chunk{flags: frame.Begin, flow: i}
		fits := s.slice(t, &c, m, room-12, full-12)
		if !fits {
			return false
		}
		m.begin = s.next
		s.limits.sent(m)
		s.dequeue(t, at)
		s.part = m
	default:
		return false
	}
	m := s.part
	m.sent += c.length
	if c.flags&frame.End != 0 {
		m.end = s.next
		s.part = nil
		s.outstanding.add(m)
	}
	s.number(t, c)
	return true
}

// slice makes c the next chunk of m, and reports whether it fits in this frame. Splitting a message costs the receiver
// an extra copy. A message that would fit in an empty frame therefore waits for the next one if this frame is more than
// half full.
func (s *Session) slice(t *Table, c *chunk, m *message, room, full int) bool {
	length := m.Size - m.sent
	if whole := t.numbers.Whole; m.sent > 0 || length > min(whole, room) {
		if m.sent == 0 && length <= min(whole, full) && 2*room < full {
			return false
		}
		length = min(length, t.numbers.Chunk, full)
		if length > room {
			return false
		}
	}
	c.message = m
	c.offset = m.sent
	c.length = length
	if m.sent+length == m.Size {
		c.flags |= frame.End
	}
	return true
}

// release frees the chunks up to done, and settles the messages that end among them.
func (s *Session) release(t *Table, done uint64) {
	if s.base < done {
		s.inquiry = inquiry{}
		s.undoneCost -= s.chunks.cost(s.base, done)
		s.unseenCost -= s.chunks.cost(max(s.base, s.seen), done)
		s.chunks.release(done)
		s.base = done
	}
	n := 0
	for _, m := range s.outstanding.list() {
		if m.end > done {
			break
		}
		n++
		s.delivered(t, m)
	}
	s.outstanding.drop(n)
}

// delivered settles and frees a message that the peer is done with. No chunk may refer to it any more.
func (s *Session) delivered(t *Table, m *message) {
	s.counters.acknowledged++
	s.limits.acknowledged(m, s.sendWindow(t), t.now)
	m.leave(t, Delivered, false)
	t.spare.Give(m)
}

// moveSeen sets seen to n, within the range of unreleased chunks. seen may go back if the peer has restarted.
func (s *Session) moveSeen(t *Table, n uint64) {
	n = min(max(n, s.base), s.next-1)
	if n == s.seen {
		return
	}
	forward := n > s.seen
	s.unseenCost += s.chunks.cost(n, s.seen) - s.chunks.cost(max(s.seen, s.base), n)
	before := s.seen
	s.seen = n
	if forward {
		s.noteSeen(t.now, before)
		for _, cur := range s.cursors {
			cur.path.fullNotices = 0
			if cur.path.flight.confirmSeen(t, s, n, cur.path.relay != nil) {
				cur.path.hedge.backoff = 0
			}
		}
		s.rto = 0
		s.rtoAt = 0
		if s.unseen() {
			s.rtoAt = t.now + s.rtoLength(t)
		}
		s.releaseSeenRefusals(t)
		s.chunks.compact(s.seen, t.numbers.reach())
	}
}
