package host

import (
	"errors"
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

// arrivalWait is how long a send that its receiver does not have may hold up a loop.
// web/src/api/stalls.ts has the same value.
const arrivalWait = time.Second

var errHoldsUp = errors.New("it has not arrived, and other senders wait; use Reply")

// maxOffline bounds the set of peers known to be offline.
const maxOffline = 16384

// stalls prevents head-of-line blocking: a slow or absent peer must not hold up a listener that replies to it. The
// listener's call is released, which means that it returns early while the message stays in flight. A send that is no
// reply is released only once its receiver has it. The loop owns stalls.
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
	// inCycle is true if the receiver's listener and this runtime's wait for each other, perhaps behind full windows.
	inCycle bool

	paused []*mailbox // those that hold back the receiver's own messages
	// hasSends is true if some messages are no responses. Those wait for the receiver's listener, which may in turn wait
	// for the messages that are held back. timer ends that wait, and sets stuck.
	hasSends bool
	timer    *time.Timer
	stuck    bool
}

// check ends the blocked call c early if it holds up others, and reports whether it did. backlog says whether messages
// are waiting for the listener that made the call.
func (s *stalls) check(l *loop, c *call, backlog bool) bool {
	// A sender may be waiting for this listener to return before it reads the reply.
	holdsSender := !c.handling.WantsReply() && c.handling.senderWaits() && time.Since(c.since) >= time.Second
	if !c.answers() || !backlog && !holdsSender {
		return false
	}
	if !c.posted.reply {
		parked := c.worker.mailbox.park(c)
		if parked && !holdsSender && !c.worker.mailbox.waitsFor(c.handling) {
			return false
		}
		stalled := s.receivers[c.posted.event.To]
		inCycle := stalled != nil && stalled.inCycle && !s.offline[c.handling.peer]
		if !c.arrived && !inCycle {
			s.awaitArrival(l, c, parked)
			return !c.blocked()
		}
	}
	due := s.mayRelease(l, c)
	if due {
		s.release(l, c)
	}
	return due
}

// awaitArrival has c checked again once the receiver has its message. If that is overdue and the worker is not
// parked, it fails c so that other senders can go on.
func (s *stalls) awaitArrival(l *loop, c *call, parked bool) {
	to, mb := c.handling.From, c.worker.mailbox
	checkAgain := func() { l.runtime.inbox.put(answerHoldsUp{c}) }
	overdue := s.offline[c.handling.peer] || time.Since(c.since) >= arrivalWait
	fails := !parked && overdue && mb.keepsOthersWaiting(to)
	// A probe would overtake a send that waits for room in the receiver's window.
	if !fails && !c.posted.maybeSent && c.handling.local == 0 {
		c.posted.left = func(bool) { checkAgain() }
		return
	}
	if !c.followed {
		c.followed = true
		probe := Draft{Deadline: time.Duration(c.posted.event.Deadline) * time.Millisecond}
		probe.Internal.Done = func(err error) {
			c.followEnded = true
			c.arrived = err == nil
			if c.pausedSender {
				mb.resume(to)
			}
			checkAgain()
		}
		l.runtime.follow(c.posted, probe)
	}
	if !fails {
		return
	}
	if !c.followEnded { // the receiver's next message would hold up the others again
		c.pausedSender = true
		mb.pause(to)
	}
	l.outbox.abandon(c.posted, &Error{Code: Deadlock, To: to, Maybe: true, Err: errHoldsUp})
}

// mayRelease reports whether the listener could send more after c without losing messages.
func (s *stalls) mayRelease(l *loop, c *call) bool {
	p := c.posted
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
