package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// ackNow lets a sender with nothing else in flight ask for an acknowledgement without the usual pause, as the I bit of
// RFC 7053 does (docs/internals/session.md 4.4).
type ackNow struct {
	understood bool   // the peer supports the ACK-NOW flag
	asked      uint64 // the peer wants an acknowledgement as soon as done reaches this number
}

// waitsOnlyFor reports whether the application may be waiting for just the messages that end in this frame.
func (s *Session) waitsOnlyFor(h *frame.Header) bool {
	list := s.outstanding.list()
	if !s.ackNow.understood || len(list) == 0 || list[0].end < h.First || s.part != nil || s.queue.len() > 0 {
		return false
	}
	// A response acknowledges its request, and the next request acknowledges that response.
	last := list[len(list)-1]
	return !last.Request && !last.Response && last.end < h.First+uint64(len(h.Chunks))
}

func (a *ackNow) snapshot(c *snapshot.Codec) {
	if c.Since(11) {
		c.Bool(&a.understood)
		c.Uint64(&a.asked)
	}
}
