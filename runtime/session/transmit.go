package session

import "github.com/hyroute/hyroute/runtime/frame"

// hasChunkReady reports whether a chunk is ready to be numbered.
func (s *Session) hasChunkReady(v *env) bool {
	if s.out.part != nil {
		return s.out.roomToNumber(v)
	}
	return s.in.refusals.len() > 0 || s.in.reportsDue(v) || s.out.queue.len() > 0 && s.out.nextQueued(v) >= 0
}

// numberNext numbers a report of the receive half, or else a chunk of the send half, and reports whether it did. A
// report never stands inside a message.
func (s *Session) numberNext(v *env, room, full int) bool {
	switch {
	case s.out.part != nil:
	case s.in.refusals.len() > 0:
		return s.in.numberRefusal(room, full)
	case s.in.reportsDue(v):
		numbered := s.in.numberReport(room)
		if numbered {
			return true
		}
	}
	return s.out.numberNext(v, room, full)
}

// sendChunks sends one frame with as many chunks as fit, starting after the path's cursor. It returns the frame's size,
// or 0 if there was no chunk to send.
func (tx *transmitter) sendChunks(v *env, pt *path) int {
	s := tx.session
	cur := tx.cursor(pt)
	first := max(cur.at, tx.out.seen) + 1
	var h frame.Header
	s.header(&h, false)
	h.First = first
	h.Chunks = v.chunks[:0]
	from := len(v.pooled.parts)
	room := pt.frameSize(v) - 64
	headRoom := frame.MaxHeader - 512
	if h.Long {
		room -= 32 + len(s.key.Lane) + 16*len(s.handshake.continues)
	}
	full := room
	repeats := first <= tx.top
	for n := first; ; n++ {
		if tx.out.probe.holds(n) {
			break
		}
		if n >= tx.out.next {
			numbered := s.numberNext(v, room, full)
			if !numbered {
				break
			}
		}
		ch := tx.out.chunks.at(n)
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
			v.pooled.parts = append(v.pooled.parts, Part{ch.message.Msg, ch.offset, ch.length})
		}
		cur.at = n
		if n <= tx.top {
			tx.out.probe.sentAgain(n)
			tx.resent++
		} else {
			tx.top = n
		}
	}
	if len(h.Chunks) == 0 {
		return 0
	}
	v.chunks = h.Chunks
	// A retransmission has neither flag, because it says nothing about what the sender waits for now.
	h.AckLater = !repeats && tx.mayAckLater(v, &h)
	h.AckNow = !repeats && !h.AckLater && tx.out.waitsOnlyFor(&h)
	tx.out.probe.countFrame(&h)
	s.peer.chunkMoved(v, &h)
	wasLazy := tx.lazy != 0
	tx.lazy.note(&h)
	if tx.rtoAt == 0 || wasLazy && !h.AckLater {
		tx.rtoAt = earlier(tx.rtoAt, v.now+tx.rtoLength(v))
	}
	before := pt.flight.sentBytes
	s.transmit(v, pt, &h, 0, v.pooled.parts[from:len(v.pooled.parts):len(v.pooled.parts)])
	size := pt.flight.sentBytes - before
	timed := tx.timeFrame(v, pt, cur.at, h.AckLater)
	if tx.bulk.until != 0 {
		tx.bulk.sent(v, pt, size, timed)
	}
	if pt.relay != nil && s.peer.absent {
		pt.relay.pause(v, tx.rtoLength(v)) // one frame is enough to find out whether the peer is back
	}
	return int(size)
}

// header fills in the acknowledgements and the hello or tag, which every frame carries.
func (s *Session) header(h *frame.Header, hello bool) {
	hs := &s.handshake
	h.Done = s.in.done()
	h.Seen = s.in.rseen
	if hello || s.long() {
		h.Long = true
		h.Hello = frame.Hello{
			Src: hs.inc, Dst: hs.pinc, Have: s.in.rinc, Base: s.out.base, Continues: hs.continues,
			Set: uint8(s.key.Set), Lane: s.key.Lane,
		}
	} else {
		h.Tag = hs.tag().out
	}
}

// bareFrame describes a frame without chunks.
type bareFrame struct {
	ping, pong uint32
	pad        int
	hello      bool // the frame is long even if the session needs no hello
}

func (s *Session) transmitBare(v *env, pt *path, b bareFrame) {
	var h frame.Header
	s.header(&h, b.hello)
	h.Ping = b.ping
	h.Pong = b.pong
	s.transmit(v, pt, &h, b.pad, nil)
}

func (s *Session) transmit(v *env, pt *path, h *frame.Header, pad int, parts []Part) {
	if !pt.open() {
		return
	}
	if h.Long {
		h.Hello.Window = uint64(s.in.receiveWindow(v))
		h.Hello.Largest = uint64(v.numbers.Largest)
		h.Hello.Features = frame.Features
		if v.relayOnly {
			h.Hello.Features |= frame.FeatureRelayOnly
		}
	}
	// Append cannot fail: the largest header is that of a DEF in a long frame, with two addresses and 300 bytes.
	from := len(v.pooled.heads)
	heads, err := h.Append(v.pooled.heads)
	if err != nil {
		panic("session: " + err.Error())
	}
	v.pooled.heads = heads
	head := heads[from:len(heads):len(heads)]
	a := v.pooled.transmit.Lend()
	if a == nil {
		a = v.pooled.transmit.Add(new(Transmit))
	}
	*a = Transmit{Stub: pt.stub(), Head: head, Pad: pad, Parts: parts}
	if pt.relay != nil {
		a.Handle = pt.relay.namePeer(v)
	}
	v.act(a)
	size := len(head) + pad
	for _, p := range parts {
		size += p.Length
	}
	if len(h.Chunks) > 0 || h.Ping != 0 {
		pt.flight.sent(v, size)
	}
	pt.spent(v, size)
	if s.tx.use.has(pt) || s.tx.use[0] == nil {
		s.in.ack.sent(v.now)
		s.handshake.sent(v.now, h.Long)
	}
}

// acknowledge sends a frame without chunks if an acknowledgement, a hello or a window announcement is due.
func (s *Session) acknowledge(v *env) {
	due := s.in.ack.at != 0 && v.now >= s.in.ack.at
	due = due || s.handshake.isFrameDue(v)
	announce := s.in.growth.announce
	if !due && !announce {
		return
	}
	use := s.tx.use
	ack := bareFrame{hello: announce} // only a hello carries the window
	for _, pt := range use {
		if pt != nil && pt.open() {
			s.transmitBare(v, pt, ack)
		}
	}
	// Also answer on the relay that brought the last chunk: the peer may already know that the channel is dead.
	if pt := s.tx.lastRelay; pt != nil && !use.has(pt) && use[0] != nil && use[0].relay == nil {
		s.transmitBare(v, pt, ack)
	}
	s.in.growth.announced()
}
