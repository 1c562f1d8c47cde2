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
	partKey  uint64 // see mark
}

// mark notes that the message may differ from the last record. Its session needs a mark too.
func (m *message) mark() {
	if m.end == 0 {
		m.session.out.queue.changes.MarkKey(m.partKey)
	} else {
		m.session.out.outstanding.changes.MarkKey(m.partKey)
	}
}

// settle emits the message's outcome, unless it has one already.
func (m *message) settle(v *env, o Outcome, maybe bool) {
	if !m.settled {
		m.settled = true
		m.mark()
		if o == Expired {
			o = m.session.peer.whyExpired()
		}
		a := v.pooled.settled.Lend()
		if a == nil {
			a = v.pooled.settled.Add(new(Settled))
		}
		*a = Settled{m.Msg, o, maybe}
		v.act(a)
	}
}

// leave is called when m leaves the session. It settles m, or emits Past if m was settled earlier.
func (m *message) leave(v *env, o Outcome, maybe bool) {
	if m.settled {
		v.act(&Past{m.Msg})
		return
	}
	m.settle(v, o, maybe)
}

// expire rejects the message if its deadline has passed (session.md 4.5).
func (m *message) expire(v *env) {
	if m.settled || m.at > v.now {
		return
	}
	v.markSession(m.session)
	slid := m.slide(v)
	if slid {
		return
	}
	s := m.session
	v.work.touchSession(s)
	switch {
	case m.begin == 0:
		s.out.unqueue(v, m)
		m.settle(v, Expired, false)
	case m == s.out.part:
		s.out.cancelPart(v, Expired)
	default:
		s.out.makeTombstones(m)
		m.settle(v, Expired, !s.out.probe.cancels(m))
	}
}
