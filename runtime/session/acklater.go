package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// Times in ms.
const (
	maxAckLater = 250 // how long a peer may delay the acknowledgement of a frame with ACK-LATER
	lazyTimeout = 500 // added to the retransmission timeout of such a frame: a hidden tab's timers fire once a second
)

// ackLater is the state of the ACK-LATER flag (session.md 4.4). A sender sets the flag on a lazy frame: one whose
// acknowledgement nobody waits for. The peer may then delay the acknowledgement, and piggyback it on other traffic.
type ackLater struct {
	understood     bool // the peer supports the flag
	sent, received lazyRun
}

// lazyRun tracks the latest series of consecutive frames with ACK-LATER. It is the first chunk number of that series,
// or 0 if the last frame lacked the flag.
type lazyRun uint64

func (r *lazyRun) note(h *frame.Header) {
	switch {
	case !h.AckLater:
		*r = 0
	case *r == 0:
		*r = lazyRun(h.First)
	}
}

// coversAfter reports whether all chunks above n had ACK-LATER.
func (r lazyRun) coversAfter(n uint64) bool { return r != 0 && uint64(r) <= n+1 }

// mayAckLater reports whether neither the application nor a window waits for the acknowledgement of this frame.
func (s *Session) mayAckLater(t *Table, h *frame.Header) bool {
	if !s.ackLater.understood || h.Long || t.numbers.AckLater == 0 {
		return false
	}
	if s.part != nil || s.queue.len() > 0 || s.unseenCost > t.numbers.LeastFlight/2 {
		return false
	}
	for i := range h.Chunks {
		if m := s.chunks.at(h.First + uint64(i)).message; m == nil || !m.Lazy {
			return false
		}
	}
	return s.use[1] == nil && s.peer.pathsAreGood()
}

// awaitsAck reports whether there are unseen chunks that the peer should acknowledge promptly.
func (s *Session) awaitsAck() bool { return s.unseen() && !s.ackLater.sent.coversAfter(s.seen) }

// pathsAreGood reports whether no path needs PINGs to check its health.
func (p *peer) pathsAreGood() bool {
	for _, pt := range p.channels {
		if pt.state != good || pt.hedging() {
			return false
		}
	}
	return p.liveRelays() <= 1
}

func (a *ackLater) snapshot(c *snapshot.Codec) {
	if c.Since(12) {
		c.Bool(&a.understood)
		c.Uint64((*uint64)(&a.sent))
		c.Uint64((*uint64)(&a.received))
	}
}
