package session

import (
	"math/bits"

	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	probePause     = 100         // ms before a probe that may be lost is repeated; doubles
	probeAfterIdle = 10 * 60_000 // ms of silence after which the peer may have dropped the session
)

// restartProbe holds back new messages while the peer may have restarted, until a frame shows which run it is in. A
// message that was never sent to the previous run can go to the new one without risk of a duplicate.
type restartProbe struct {
	pending  bool
	at       uint64 // when the next probe is due
	tries    uint64
	resent   uint64 // the highest number that was sent more than once
	returned uint64 // first chunk whose only copy the node returned; no later message was delivered. 0: none
	through  uint64 // end of the consecutive chunks, starting at returned, whose only copy the node returned
	frames   uint64 // frames with chunks that this stream sent and the node did not return
	opening  openingFrames
}

func (p *restartProbe) setPending(pending bool) { p.pending = pending }

func (p *restartProbe) countFrame(h *frame.Header) {
	p.frames++
	if h.Long {
		p.opening.add(h.First, h.First+uint64(len(h.Chunks))-1)
	}
}

func (p *restartProbe) repeatAt(at uint64) {
	p.at = at
	p.tries++
}

// assumeSent starts anew, when it is unknown how often a previous run has sent the chunks up to last.
func (p *restartProbe) assumeSent(last uint64) { *p = restartProbe{resent: last, frames: 1} }

func (p *restartProbe) resetTimer() {
	p.at = 0
	p.tries = 0
}

func (p *restartProbe) pauseAfterLoss(v *env) uint64 {
	return min(probePause<<min(p.tries, 16), 2*v.numbers.MinRTO)
}

// mayBeLost brings the next probe forward.
func (p *restartProbe) mayBeLost(v *env) { p.at = min(p.at, v.now+p.pauseAfterLoss(v)) }

func (p *restartProbe) confirm() {
	p.pending = false
	p.resetTimer()
}

// holds reports whether chunk n must wait. A returned chunk is known not to have arrived only while it is not sent
// again.
func (p *restartProbe) holds(n uint64) bool { return p.pending && p.returned != 0 && n >= p.returned }

func (p *restartProbe) sentAgain(n uint64) {
	p.resent = max(p.resent, n)
	if p.returned <= n && n <= p.through {
		p.returned = 0
	}
}

// undelivered reports whether a fully numbered message is known not to have reached the peer.
func (p *restartProbe) undelivered(m *message) bool { return p.returned != 0 && m.end >= p.returned }

// cancels reports whether m is certain not to be delivered once its chunks are tombstones. That requires that the node
// returned every frame, or one of m's own chunks. A later chunk may be waiting in the peer's reorder buffer.
func (p *restartProbe) cancels(m *message) bool {
	return p.frames == 0 || p.undelivered(m) && m.begin <= p.through
}

// suspectRestart starts holding back messages. It does not hold those of a session that was never used, unless the peer
// is known to be absent.
func (s *Session) suspectRestart() {
	s.out.probe.setPending(s.handshake.pinc != 0 || s.out.probe.frames > 0 || s.peer.absent)
}

// probing reports whether messages are held back until the peer answers.
func (s *Session) probing() bool {
	return s.out.probe.pending && (s.out.queue.len() > 0 || s.out.probe.returned != 0 && !s.suspended())
}

// sendProbe sends a hello with a PING if one is due. The peer answers such a frame even if it has lost the session.
func (s *Session) sendProbe(v *env) {
	if !s.probing() {
		s.out.probe.resetTimer()
		return
	}
	if v.now < s.out.probe.at {
		return
	}
	for _, pt := range s.tx.use {
		if pt != nil && pt.open() {
			s.handshake.requireHello()
			s.transmitBare(v, pt, bareFrame{ping: pt.newPing(v, false)})
		}
	}
	pause := s.out.probe.pauseAfterLoss(v)
	if s.tx.use.usesLoneRelay() && !s.peer.absent { // the node reports a loss, so the answer is probably only late
		pause = min(v.numbers.MinRTO<<min(s.out.probe.tries, 16), v.numbers.MaxRTO)
	}
	s.out.probe.repeatAt(v.now + pause)
}

// Returned records that the node did not forward a frame. head is the start of that frame, as the NOTICE quotes it.
// Call Returned before Notice.
func (t *Table) Returned(stub, handle, reason uint64, head []byte) {
	p := t.addressee(stub, handle)
	q, ok := frame.ReadQuote(head)
	barred := reason == frame.NoticeForbidden || reason == frame.NoticeNotEncrypted
	if p == nil || !ok || reason != frame.NoticeNoRuntime && !barred {
		return
	}
	for _, s := range p.sessions {
		s.out.noteReturned(q, barred)
	}
}

// noteReturned records a returned frame, if it is one of this stream. barred means that the node refused the frame.
func (out *sendHalf) noteReturned(q frame.Quote, barred bool) {
	switch x := &out.probe; {
	case q.Src == out.handshake.inc && x.frames > 0:
		x.frames--
		if x.frames == 0 && !barred { // hold the chunks, because each repeat would put them in doubt until its return
			x.returned = out.seen + 1
			x.through = out.next - 1
		} else if x.resent == 0 && !barred {
			x.returnedOpening(out.seen)
		}
	case barred:
	case q.Tag != out.handshake.tag().out || q.First <= max(x.resent, out.seen) || q.Last >= out.next:
	case x.returned == 0:
		x.returned = q.First
		x.through = q.Last
	case q.First == x.through+1:
		x.through = q.Last
	}
}

// returnedOpening records that the node returned a long frame, while no chunk has been sent twice.
func (p *restartProbe) returnedOpening(seen uint64) {
	last := p.opening.countReturned(seen)
	if last == 0 {
		return
	}
	if p.returned != last+1 { // in a cluster, a later short frame can come back first
		p.through = last
	}
	p.returned = seen + 1
}

// openingFrames counts the returns among the long frames with which a stream begins. A NOTICE quotes no chunk numbers
// of a long frame, so these are known only once the node has returned as many frames as the peer has not seen.
//
// Bit n is set if chunk n ends such a frame, and no return has been counted for it.
type openingFrames uint64

// add records a long frame. One that does not follow the others, or that ends past chunk 63, ends the count.
func (o *openingFrames) add(first, last uint64) {
	next := uint64(max(bits.Len64(uint64(*o)), 1))
	if first != next || last > 63 {
		*o = 0
		return
	}
	*o |= 1 << last
}

// countReturned counts a return for the oldest frame that the peer has not seen. If that was the last frame, it returns
// the frame's last chunk, and otherwise 0.
func (o *openingFrames) countReturned(seen uint64) (last uint64) {
	unseen := uint64(*o) >> seen >> 1
	if unseen == 0 {
		return 0
	}
	last = seen + 1 + uint64(bits.TrailingZeros64(unseen))
	*o &^= 1 << last
	if bits.OnesCount64(unseen) > 1 {
		return 0
	}
	return last
}
