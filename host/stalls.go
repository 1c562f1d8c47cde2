package host

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// These constants limit the messages to one connected receiver whose calls have returned early. Beyond the limits,
// listeners block again, which preserves back-pressure.
const (
	maxReleased      = 1024
	maxReleasedBytes = 1 << 20
)

// maxOffline bounds the set of peers known to be offline.
const maxOffline = 16384

// stalls prevents head-of-line blocking: a slow or absent peer must not hold up a listener that replies to it. The
// listener's call is released, which means that it returns early while the message stays in flight. The loop owns
// stalls.
type stalls struct {
	receivers map[address.Address]*stall
	count     atomic.Int32    // len(receivers), for other goroutines
	offline   map[string]bool // by runtime URL
}

// stall counts the messages to one receiver that were released early and have no outcome yet.
type stall struct {
	to              address.Address
	messages, bytes int
	// gone is true if the receiver is offline or unknown. The limits on released messages then do not apply.
	gone bool
}

// firstCheckDelay returns how long a call blocks before the loop first checks it. Any goroutine may call it.
func (s *stalls) firstCheckDelay(reply bool) time.Duration {
	switch {
	case s.count.Load() == 0:
		return stallTime
	case reply:
		return 0
	}
	return time.Millisecond
}

// due reports whether the blocked call c should return early. backlog says whether messages are waiting for the
// listener that made the call.
func (s *stalls) due(l *loop, c *call, backlog bool) bool {
	p := c.posted
	waited := time.Since(c.since)
	answers := p.reply || !c.worker.manual && p.event.To.String() == c.handling.From
	// With a store, a sender may be waiting for this listener to return before it reads the reply.
	holdsSender := !c.handling.WantsReply() && c.handling.senderWaits() && waited >= time.Second
	if !c.sure || p.request != 0 || !answers || !backlog && !holdsSender {
		return false
	}
	stalled := s.receivers[p.event.To]
	if stalled == nil {
		// The wait shrinks as more peers stall. Otherwise, many peers that leave together would cost stallTime each.
		if waited < stallTime/time.Duration(1+len(s.receivers)) {
			return false
		}
		stalled = &stall{}
	}
	if stalled.gone || stalled.messages < maxReleased && stalled.bytes+p.event.Size <= maxReleasedBytes {
		return true
	}
	stalled.gone = s.receiverGone(l, c)
	return stalled.gone
}

// receiverGone reports whether the previous route query for c found the receiver unknown or offline. If not, it starts
// a new query unless one is still pending.
func (s *stalls) receiverGone(l *loop, c *call) bool {
	if c.route != nil {
		if !isClosed(c.route.done) {
			return false
		}
		if reason := Code(c.routed.Reason); reason == NotFound || reason == NoSuchRuntime || s.offline[c.routed.Peer] {
			return true
		}
	}
	c.route = explainQuery(c.posted.event.From, c.posted.event.To, &c.routed)
	c.route.apply(l)
	return false
}

func (s *stalls) presenceChanged(peer string, live bool) {
	if s.offline == nil || len(s.offline) == maxOffline {
		s.offline = map[string]bool{}
	}
	if live {
		delete(s.offline, peer)
	} else {
		s.offline[peer] = true
	}
}

// release makes a blocked call return.
func (s *stalls) release(c *call) {
	defer close(c.released)
	p := c.posted
	if p.stall != nil {
		return // the message is already counted, because an earlier wait for it was released
	}
	p.stall = s.receivers[p.event.To]
	if p.stall == nil {
		if s.receivers == nil {
			s.receivers = map[address.Address]*stall{}
		}
		p.stall = &stall{to: p.event.To}
		s.receivers[p.event.To] = p.stall
		s.count.Add(1)
	}
	p.stall.messages++
	p.stall.bytes += p.event.Size
}

// settled accounts for the outcome of a message that was released early.
func (s *stalls) settled(p *posted) {
	stalled := p.stall
	stalled.bytes -= p.event.Size
	stalled.gone = stalled.gone && p.sent.err != nil
	stalled.messages--
	if stalled.messages == 0 {
		delete(s.receivers, stalled.to)
		s.count.Add(-1)
	}
}
