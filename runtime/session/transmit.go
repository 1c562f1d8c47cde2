package session

import "github.com/hyroute/hyroute/runtime/frame"

// hasChunkReady reports whether a chunk is ready to be numbered.
func (s *Session) hasChunkReady(t *Table) bool {
	if s.part != nil {
		return s.roomToNumber(t)
	}
	return len(s.controls) > 0 || s.reportsDue(t) || s.nextQueued(t) >= 0
}

// sendChunks sends one frame with as many chunks as fit, starting after the path's cursor. It returns the frame's size,
// or 0 if there was no chunk to send.
func (s *Session) sendChunks(t *Table, pt *path) int {
	cur := s.cursor(pt)
	first := max(cur.at, s.seen) + 1
	var h frame.Header
	s.header(&h, false)
	h.First = first
	h.Chunks = t.chunks[:0]
	from := len(t.pooled.parts)
	room := pt.frameSize(t) - 64
	headRoom := frame.MaxHeader - 512
	if h.Long {
		room -= 32 + len(s.key.Lane) + 16*len(s.continues)
	}
	full := room
	repeats := first <= s.counters.top
	for n := first; ; n++ {
		if s.probe.holds(n) {
			break
		}
		if n >= s.next {
			numbered := s.numberNext(t, room, full)
			if !numbered {
				break
			}
		}
		ch := s.chunks.at(n)
		h.Chunks = append(h.Chunks, ch.describe())
		last := len(h.Chunks) - 1
		size := h.Chunks[last].Size()
		if (size+ch.length > room || size > headRoom) && last > 0 {
			h.Chunks = h.Chunks[:last]
			break
		}
		room -= size + ch.length
		headRoom -= size
		if ch.length > 0 {
			t.pooled.parts = append(t.pooled.parts, Part{ch.message.Msg, ch.offset, ch.length})
		}
		cur.at = n
		if n <= s.counters.top {
			s.probe.sentAgain(n)
		}
		s.counters.sent(n)
	}
	if len(h.Chunks) == 0 {
		return 0
	}
	t.chunks = h.Chunks
	// A retransmission has neither flag: the peer may have restarted as an earlier release, which drops such a frame.
	h.AckLater = !repeats && s.mayAckLater(t, &h)
	h.AckNow = !repeats && !h.AckLater && s.waitsOnlyFor(&h)
	s.probe.frames++
	s.peer.chunkMoved(t, &h)
	wasLazy := s.ackLater.sent != 0
	s.ackLater.sent.note(&h)
	if s.rtoAt == 0 || wasLazy && !h.AckLater {
		s.rtoAt = earlier(s.rtoAt, t.now+s.rtoLength(t))
	}
	before := pt.flight.sentBytes
	s.transmit(t, pt, &h, 0, t.pooled.parts[from:len(t.pooled.parts):len(t.pooled.parts)])
	size := pt.flight.sentBytes - before
	timed := s.timeFrame(t, pt, cur.at, h.AckLater)
	if s.bulk.until != 0 {
		s.bulk.sent(t, pt, size, timed)
	}
	if pt.relay != nil && s.peer.absent {
		pt.pausedUntil = t.now + s.rtoLength(t) // one frame is enough to find out whether the peer is back
	}
	return int(size)
}

// header fills in the acknowledgements and the hello or tag, which every frame carries.
func (s *Session) header(h *frame.Header, hello bool) {
	h.Done = s.done()
	h.Seen = s.rseen
	if hello || s.long() {
		h.Long = true
		h.Hello = frame.Hello{
			Src: s.inc, Dst: s.pinc, Have: s.rinc, Base: s.base, Continues: s.continues,
			Set: uint8(s.key.Set), Lane: s.key.Lane,
		}
	} else {
		h.Tag = s.tag().out
	}
}

// bareFrame describes a frame without chunks.
type bareFrame struct {
	ping, pong uint32
	pad        int
	hello      bool // the frame is long even if the session needs no hello
}

func (s *Session) transmitBare(t *Table, pt *path, b bareFrame) {
	var h frame.Header
	s.header(&h, b.hello)
	h.Ping = b.ping
	h.Pong = b.pong
	s.transmit(t, pt, &h, b.pad, nil)
}

func (s *Session) transmit(t *Table, pt *path, h *frame.Header, pad int, parts []Part) {
	if !pt.open() {
		return
	}
	if h.Long {
		h.Hello.Window = uint64(s.receiveWindow(t))
		h.Hello.Largest = uint64(t.numbers.Largest)
		h.Hello.Features = frame.FeatureTaken | frame.FeatureAckNow | frame.FeatureAckLater
	}
	// Append cannot fail: the largest header is that of a DEF in a long frame, with two addresses and 300 bytes.
	from := len(t.pooled.heads)
	heads, err := h.Append(t.pooled.heads)
	if err != nil {
		panic("session: " + err.Error())
	}
	t.pooled.heads = heads
	head := heads[from:len(heads):len(heads)]
	a := t.pooled.transmit.Lend()
	if a == nil {
		a = t.pooled.transmit.Add(new(Transmit))
	}
	*a = Transmit{Stub: pt.stub, Head: head, Pad: pad, Parts: parts}
	if pt.relay != nil {
		a.Stub = pt.relay.stub
		a.Handle = pt.relay.handle(t, s.peer.url)
		pt.checkAt = 0
	}
	t.act(a)
	size := len(head) + pad
	for _, p := range parts {
		size += p.Length
	}
	if len(h.Chunks) > 0 || h.Ping != 0 {
		pt.flight.sent(t, size)
	}
	pt.spent(t, size)
	if s.use.has(pt) || s.use[0] == nil {
		s.ackAt = 0
		s.ackChunks = 0
		s.ackBytes = 0
		s.lastFrameAt = t.now
		s.helloDue = false
		if h.Long {
			s.helloAt = t.now
		}
	}
}

// acknowledge sends a frame without chunks if an acknowledgement, a hello or a window announcement is due.
func (s *Session) acknowledge(t *Table) {
	due := s.ackAt != 0 && t.now >= s.ackAt
	due = due || s.helloDue && (s.helloAt == 0 || t.now >= s.helloAt+t.numbers.LongAnswer)
	announce := s.growth[receiving].announce
	if !due && !announce {
		return
	}
	use := s.use
	ack := bareFrame{hello: announce} // only a hello carries the window
	for _, pt := range use {
		if pt != nil && pt.open() {
			s.transmitBare(t, pt, ack)
		}
	}
	// Also answer on the relay that brought the last chunk: the peer may already know that the channel is dead.
	if pt := s.lastRelay; pt != nil && !use.has(pt) && use[0] != nil && use[0].relay == nil {
		s.transmitBare(t, pt, ack)
	}
	s.growth[receiving].announce = false
}
