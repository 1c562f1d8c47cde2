package host

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// With more than this in flight to a receiver after early returns, its own messages wait, so that listeners add nothing
// for it.
const (
	pauseMessages = 1024
	pauseBytes    = 1 << 20
)

// Up to these limits, the core's queue for a receiver has room for one more message of maxReleasedSize. A listener that
// streams more to a connected receiver blocks again, or it would lose messages.
const (
	maxReleased      = 16000
	maxReleasedBytes = 3 << 20
	maxReleasedSize  = 1 << 20
)

// stuckAfter is how long a paused receiver may take none of its sends before its own messages are handled anyway.
const stuckAfter = time.Second

// maxOffline bounds the set of peers known to be offline.
const maxOffline = 16384

// stalls prevents head-of-line blocking: a slow or absent peer must not hold up a listener that replies to it. The
// listener's call is released, which means that it returns early while the message stays in flight. The loop owns
// stalls.
type stalls struct {
	receivers map[address.Address]*stall
	offline   map[string]bool // by runtime URL
}

// stall counts the messages to one receiver that were released early and have no outcome yet.
type stall struct {
	to              address.Address
	messages, bytes int
	// gone is true if the receiver is offline or unknown. The limits on released messages then do not apply.
	gone bool

	paused []*mailbox // those that hold back the receiver's own messages
	// hasSends is true if some messages are no responses. Those wait for the receiver's listener, which may in turn wait
	// for the messages that are held back. timer ends that wait, and sets stuck.
	hasSends bool
	timer    *time.Timer
	stuck    bool
}

// due reports whether the blocked call c should return early. backlog says whether messages are waiting for the
// listener that made the call.
func (s *stalls) due(l *loop, c *call, backlog bool) bool {
	p := c.posted
	// With a store, a sender may be waiting for this listener to return before it reads the reply.
	holdsSender := !c.handling.WantsReply() && c.handling.senderWaits() && time.Since(c.since) >= time.Second
	if !c.answers() || !backlog && !holdsSender {
		return false
	}
	stalled := s.receivers[p.event.To]
	if stalled == nil {
		stalled = &stall{}
	}
	if p.final || stalled.gone || stalled.hasRoomAfter(p) {
		return true
	}
	stalled.gone = s.receiverGone(l, c)
	return stalled.gone
}

func (s *stall) hasRoomAfter(p *posted) bool {
	return p.event.Size <= maxReleasedSize && s.messages < maxReleased && s.bytes+p.event.Size <= maxReleasedBytes
}

func (s *stall) full() bool { return s.messages >= pauseMessages || s.bytes > pauseBytes }

// pause has a mailbox hold back the receiver's own messages.
func (s *stall) pause(l *loop, mb *mailbox) {
	if !slices.Contains(s.paused, mb) {
		s.paused = append(s.paused, mb)
		mb.pause(s.to.String())
	}
	if s.hasSends && s.timer == nil {
		s.startTimer(l)
	}
}

func (s *stall) startTimer(l *loop) {
	var timer *time.Timer
	expire := func(*loop) {
		if s.timer == timer {
			s.stuck = true
			s.resume()
		}
	}
	timer = time.AfterFunc(stuckAfter, func() { l.runtime.inbox.put(task(expire)) })
	s.timer = timer
}

func (s *stall) resume() {
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	for _, mb := range s.paused {
		mb.resume(s.to.String())
	}
	s.paused = nil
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

func (s *stalls) isOffline(peer string) bool { return s.offline[peer] }

// release makes a blocked call return.
func (s *stalls) release(l *loop, c *call) {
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
	}
	p.stall.messages++
	p.stall.bytes += p.event.Size
	p.stall.hasSends = p.stall.hasSends || !p.event.Response
	if c.answers() && p.stall.full() && !p.stall.gone && !p.stall.stuck && !s.offline[c.handling.peer] {
		p.stall.pause(l, c.worker.mailbox)
	}
}

// settled accounts for the outcome of a message that was released early.
func (s *stalls) settled(p *posted) {
	stalled := p.stall
	stalled.bytes -= p.event.Size
	stalled.gone = stalled.gone && p.sent.err != nil
	stalled.stuck = stalled.stuck && p.sent.err != nil
	stalled.messages--
	if p.sent.err != nil || !stalled.full() {
		stalled.resume()
	} else if stalled.timer != nil {
		stalled.timer.Reset(stuckAfter)
	}
	if stalled.messages == 0 {
		delete(s.receivers, stalled.to)
	}
}
