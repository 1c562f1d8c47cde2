package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/order"
)

// pump sends as much as the paths accept. The sessions take turns frame by frame, starting with the one served longest
// ago. A session with little to send thus never waits for one with a backlog, whether they are lanes to one peer or
// sessions with different peers behind one relay.
func (t *Table) pump(peers []*peer) {
	all := t.runs[:0]
	for _, p := range peers {
		all = append(all, p.sessions...)
	}
	t.runs = all
	order.Sort(len(all), func(i, j int) bool {
		a, b := all[i], all[j]
		return a.served < b.served || a.served == b.served && a.id < b.id
	}, func(i, j int) { all[i], all[j] = all[j], all[i] })
	for len(all) > 0 {
		more := all[:0]
		for _, s := range all {
			if s.pump(t) {
				t.turns++
				s.served = t.turns
				more = append(more, s)
			}
		}
		all = more
	}
	clear(t.runs)
}

// pump sends at most one frame on each path in use, and reports whether it sent any.
func (s *Session) pump(t *Table) bool {
	if s.rests() {
		return false
	}
	moved := false
	for _, c := range s.use {
		switch {
		case c == nil || !c.ready(t) || !c.admits(t, s) || s.bulk.holds(t, c):
		case c.allowance().left(t):
			moved = s.sendRun(t, c) || moved
		case max(s.cursor(c).at, s.seen)+1 < s.next || s.waits(t):
			c.park(t) // the path's allowance for this step is used up
		}
	}
	return moved
}

// waits reports whether a chunk is ready to be numbered.
func (s *Session) waits(t *Table) bool {
	if s.part != nil {
		return s.roomToNumber(t)
	}
	return len(s.controls) > 0 || s.reportsDue(t) || s.nextQueued(t) >= 0
}

// sendRun sends one frame with as many chunks as fit, starting after the path's cursor. It reports whether there was a
// chunk to send.
func (s *Session) sendRun(t *Table, c *carrier) bool {
	cur := s.cursor(c)
	first := max(cur.at, s.seen) + 1
	var h frame.Header
	s.header(&h)
	h.First = first
	h.Chunks = t.chunks[:0]
	from := len(t.lent.parts)
	room := c.frameSize(t) - 64
	headRoom := frame.MaxHeader - 512
	if h.Long {
		room -= 32 + len(s.key.Lane) + 16*len(s.continues)
	}
	full := room
	repeats := first <= s.counters.top
	for n := first; ; n++ {
		if s.probe.holds(n) || n >= s.next && !s.numberNext(t, room, full) {
			break
		}
		k := s.chunks.at(n)
		h.Chunks = append(h.Chunks, k.describe())
		last := len(h.Chunks) - 1
		size := h.Chunks[last].Size()
		if (size+k.length > room || size > headRoom) && last > 0 {
			h.Chunks = h.Chunks[:last]
			break
		}
		room -= size + k.length
		headRoom -= size
		if k.length > 0 {
			t.lent.parts = append(t.lent.parts, Part{k.message.Msg, k.offset, k.length})
		}
		cur.at = n
		if n <= s.counters.top {
			s.probe.sentAgain(n)
		}
		s.counters.sent(n)
	}
	if len(h.Chunks) == 0 {
		return false
	}
	t.chunks = h.Chunks
	// A retransmission never has these flags: the peer may have restarted as an earlier release, which would drop it.
	h.AckLater = !repeats && s.mayAckLater(t, &h)
	h.AckNow = !repeats && !h.AckLater && s.waitsOnlyFor(&h)
	s.probe.frames++
	s.peer.chunkMoved(t, &h)
	wasLazy := s.ackLater.sent != 0
	s.ackLater.sent.note(&h)
	if s.rtoAt == 0 || wasLazy && !h.AckLater {
		s.rtoAt = earlier(s.rtoAt, t.now+s.rtoLength(t))
	}
	before := c.flight.given
	s.transmit(t, c, &h, 0, t.lent.parts[from:len(t.lent.parts):len(t.lent.parts)])
	if timed := s.marked(t, c, cur.at, h.AckLater); s.bulk.until != 0 {
		s.bulk.sent(t, c, c.flight.given-before, timed)
	}
	if c.relay != nil && s.peer.absent {
		c.pausedUntil = t.now + s.rtoLength(t) // one frame is enough to find out whether the peer is back
	}
	return true
}

// header fills in the acknowledgements and the hello or tag, which every frame carries.
func (s *Session) header(h *frame.Header) {
	h.Done = s.done()
	h.Seen = s.rseen
	if s.long() {
		h.Long = true
		h.Hello = frame.Hello{
			Src: s.inc, Dst: s.pinc, Have: s.rinc, Base: s.base, Continues: s.continues,
			Set: uint8(s.key.Set), Lane: s.key.Lane,
		}
	} else {
		h.Tag = s.tag().out
	}
}

// transmitBare sends a frame without chunks.
func (s *Session) transmitBare(t *Table, c *carrier, ping, pong uint32, pad int) {
	var h frame.Header
	s.header(&h)
	h.Ping = ping
	h.Pong = pong
	s.transmit(t, c, &h, pad, nil)
}

func (s *Session) transmit(t *Table, c *carrier, h *frame.Header, pad int, parts []Part) {
	if !c.open() {
		return
	}
	if h.Long {
		h.Hello.Window = uint64(s.receiveWindow(t))
		h.Hello.Largest = uint64(t.numbers.Largest)
		h.Hello.Features = frame.FeatureTaken | frame.FeatureAckNow | frame.FeatureAckLater
	}
	// Append cannot fail: the largest header is that of a DEF in a long frame, with two addresses and 300 bytes.
	from := len(t.lent.heads)
	heads, err := h.Append(t.lent.heads)
	if err != nil {
		panic("session: " + err.Error())
	}
	t.lent.heads = heads
	head := heads[from:len(heads):len(heads)]
	a := t.lent.transmit.Lend()
	if a == nil {
		a = t.lent.transmit.Add(new(Transmit))
	}
	*a = Transmit{Stub: c.stub, Head: head, Pad: pad, Parts: parts}
	if c.relay != nil {
		a.Stub = c.relay.stub
		a.Handle = c.relay.handle(t, s.peer.url)
		c.checkAt = 0
	}
	t.act(a)
	size := len(head) + pad
	for _, p := range parts {
		size += p.Length
	}
	c.flight.given += uint64(size)
	c.spent(t, size)
	if s.use.has(c) || s.use[0] == nil {
		s.ackAt = 0
		s.ackChunks = 0
		s.ackBytes = 0
		s.told = t.now
		s.sayHello = false
		if h.Long {
			s.helloAt = t.now
		}
	}
}

// acknowledge sends a frame without chunks if an acknowledgement, a hello or a window announcement is due.
func (s *Session) acknowledge(t *Table) {
	due := s.ackAt != 0 && t.now >= s.ackAt
	due = due || s.sayHello && (s.helloAt == 0 || t.now >= s.helloAt+t.numbers.LongAnswer)
	announce := s.growth[receiving].announce
	if !due && !announce {
		return
	}
	use := s.use
	hello := s.hello
	s.hello = hello || announce // only a hello carries the window
	for _, c := range use {
		if c != nil && c.open() {
			s.transmitBare(t, c, 0, 0, 0)
		}
	}
	// Also answer on the relay that brought the last chunk: the peer may already know that the channel is dead.
	if c := s.lastRelay; c != nil && !use.has(c) && use[0] != nil && use[0].relay == nil {
		s.transmitBare(t, c, 0, 0, 0)
	}
	s.hello = hello
	s.growth[receiving].announce = false
}
