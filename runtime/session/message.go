package session

import "github.com/hyroute/hyroute/runtime/address"

// Message is a message to be sent.
type Message struct {
	Msg      uint64 // the host's ID of the message
	From, To address.Address
	Size     int    // content size in bytes
	Deadline uint64 // when the message expires
	Sliding  uint64 // if not 0, the message lives on until nothing has moved for so many ms; see slide
	Response bool   // the message answers a request, so it waits for no listener at the peer
	Request  bool   // the sender waits for a response
	Lazy     bool   // nobody waits for the acknowledgement
	Direct   bool   // the message must stay on a good data channel even if the relay is faster
}

// message is a Message that a session has accepted, with its progress.
type message struct {
	Message
	id       uint64
	session  *Session
	receiver *receiver
	at       uint64 // when the message expires
	seenAt   uint64 // when the peer last received one of its chunks
	sent     int    // bytes that are in numbered chunks
	begin    uint64 // number of the first chunk; 0: not numbered yet
	end      uint64 // number of the last chunk; 0: not numbered yet
	settled  bool
}

// post queues m and returns "", or returns the reason for rejecting it.
func (s *Session) post(t *Table, m Message) (reason string) {
	n := &t.numbers
	r := s.limits.receiverOf(&m)
	switch {
	case s.superseded:
		return "superseded"
	case m.Size > min(t.numbers.Largest, s.largest)+Preface:
		return "too-big"
	case !r.admits(n, m.Size), s.queue.len() >= sharedLimits*n.QueueLength,
		s.queueBytes+m.Size > sharedLimits*n.QueueBytes+2*n.Largest:
		return "too-many"
	}
	s.bulk.barred = m.Direct || s.bulk.barred && !s.idle()
	q := t.spare.Take()
	if q == nil {
		q = new(message)
	}
	*q = message{Message: m, id: t.id(), session: s, receiver: r, at: m.Deadline}
	s.queue.add(q)
	s.queueBytes += m.Size
	s.limits.queued(n, q)
	if t.now >= s.lastUse+probeAfterIdle {
		s.suspectRestart()
	}
	s.lastUse = t.now
	t.deadlines.Add(q.at, q.id, q)
	return ""
}

// settle emits the message's outcome, unless it has one already.
func (m *message) settle(t *Table, o Outcome, maybe bool) {
	if !m.settled {
		m.settled = true
		if o == Expired {
			o = m.session.peer.whyExpired()
		}
		a := t.pooled.settled.Lend()
		if a == nil {
			a = t.pooled.settled.Add(new(Settled))
		}
		*a = Settled{m.Msg, o, maybe}
		t.act(a)
	}
}

// leave is called when m leaves the session. It settles m, or emits Past if m was settled earlier.
func (m *message) leave(t *Table, o Outcome, maybe bool) {
	if m.settled {
		t.act(&Past{m.Msg})
		return
	}
	m.settle(t, o, maybe)
}

// expire rejects the message if its deadline has passed (session.md 4.5).
func (m *message) expire(t *Table) {
	if m.settled || m.at > t.now {
		return
	}
	slid := m.slide(t)
	if slid {
		return
	}
	s := m.session
	t.touchSession(s)
	switch {
	case m.begin == 0:
		s.unqueue(t, m)
		m.settle(t, Expired, false)
	case m == s.part:
		s.cancelPart(t, Expired)
	default:
		s.makeTombstones(m)
		m.settle(t, Expired, !s.probe.cancels(m))
	}
}

// cancelPart settles the partly sent message as not delivered. A final tombstone tells the receiver that the rest will
// not come.
func (s *Session) cancelPart(t *Table, outcome Outcome) {
	m := s.part
	s.part = nil
	s.makeTombstones(m)
	s.number(t, chunk{flags: tombEnd, message: m})
	m.end = s.next - 1
	s.outstanding.add(m)
	m.settle(t, outcome, false)
}

// settleMoved settles, in order, the messages in flight to an endpoint that has moved away from a peer that is gone.
// Those that cannot have been delivered are Unsent, so that they follow the endpoint.
func (s *Session) settleMoved(t *Table, entity address.Address) {
	for _, m := range s.outstanding.list() {
		if !m.settled && m.To.Within(entity) {
			s.makeTombstones(m)
			if s.probe.cancels(m) {
				m.settle(t, Unsent, false)
			} else {
				m.settle(t, ExpiredNoRuntime, true)
			}
		}
	}
	if m := s.part; m != nil && m.To.Within(entity) {
		s.cancelPart(t, Unsent)
	}
}

func (s *Session) unqueue(t *Table, m *message) {
	for i, q := range s.queue.list() {
		if q == m {
			s.dequeue(t, i)
			return
		}
	}
}

func (s *Session) dequeue(t *Table, i int) {
	m := s.queue.list()[i]
	s.queue.remove(i)
	s.queueBytes -= m.Size
	s.limits.unqueued(&t.numbers, m, i)
	if i < s.restoredQueued {
		s.restoredQueued--
	}
	if s.queue.len() == 0 {
		s.limits.overtakeAt = 0
	}
}

// makeTombstones turns all chunks of m into tombstones, so that its content is no longer needed.
func (s *Session) makeTombstones(m *message) {
	for n := max(m.begin, s.base+1); n < s.next; n++ {
		c := s.chunks.at(n)
		if c.message != m {
			break
		}
		cost := c.length
		c.flags |= tomb
		c.offset = 0
		c.length = 0
		s.undoneCost -= cost
		if n > s.seen {
			s.unseenCost -= cost
		}
	}
}

// erase turns m into tombstones, and removes the references to it from its chunks.
func (s *Session) erase(m *message) {
	s.makeTombstones(m)
	for i := max(m.begin, s.base+1); i <= m.end; i++ {
		*s.chunks.at(i) = chunk{flags: tomb}
	}
}

// abandon settles all posted messages with outcome o, drops them, and starts a new stream.
func (s *Session) abandon(t *Table, o Outcome) {
	duplicate := o == Superseded // the duplicate may have restored these queued messages, and may deliver them
	returned := o == Legacy || o == Discarded || (o == PeerForbidden || o == NotEncrypted) && s.probe.frames == 0
	for _, m := range s.outstanding.list() {
		m.leave(t, o, !returned)
	}
	if s.part != nil {
		s.part.settle(t, o, duplicate)
	}
	for _, m := range s.queue.list() {
		m.settle(t, o, duplicate)
	}
	s.outstanding = fifo[*message]{}
	s.part = nil
	s.queue = fifo[*message]{}
	s.queueBytes = 0
	s.restoredQueued = 0
	s.startOver(t, 0)
	t.touch(s.peer)
}
