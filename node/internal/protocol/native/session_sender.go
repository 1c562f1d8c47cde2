package native

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

// A sessionSender sends each delivery to the client as a message. The client settles it with a later request, or with
// the receipt for that message.
type sessionSender struct {
	cons     *consumer
	receipts receiptMode
	pull     *pull // replaces window for another node's consumer

	mu        sync.Mutex
	number    uint64 // of the last delivery
	pending   map[uint64]*broker.Delivery
	unsent    []uint64    // the pending deliveries that have not been sent, in order
	sent      workload    // the pending deliveries that have been sent
	credit    int         // granted to the broker and not yet used; ignored with pull
	granting  bool        // a call of grant waits in the client's task queue
	stalled   *time.Timer // retries the unsent deliveries when there was no room for them
	outage    outage
	isolation isolation
	returns   prefetchReturns
	marks     lossMarks
}

func newSessionSender(cons *consumer) *sessionSender {
	// Numbering starts at random, so that a late acknowledgement for an earlier consumer matches nothing.
	s := &sessionSender{cons: cons, number: cons.epoch, pending: map[uint64]*broker.Delivery{}}
	s.isolation.sender = s
	s.returns.sender = s
	return s
}

// maxUnsettledBytes limits the unsettled bytes of a consumer, unless they are a single message, because a session's
// buffer is limited. A consumer with an idle handler may exceed it, or one slow large message would block all others.
const maxUnsettledBytes = 1 << 20

// stallRetry is the longest wait before a consumer tries again to send a delivery for which there was no room. The
// waits differ, so that the subscribers of a topic do not all try at once.
const stallRetry = 250 * time.Millisecond

// grant implements sender.
func (s *sessionSender) grant() {
	s.mu.Lock()
	s.granting = false
	room := s.cons.window - len(s.pending)
	if len(s.unsent) == 0 {
		room = s.sent.room(s.cons.window, len(s.pending))
	}
	if s.outage.holds {
		room = 0
	}
	more := max(room-s.credit, 0)
	s.credit += more
	s.mu.Unlock()
	if more > 0 && s.pull == nil && !s.cons.closing.Load() {
		s.cons.source.Grant(more)
	}
	s.cons.losses.noteProgress()
}

// grantLater schedules grant. It is for a caller that holds mu and therefore must not call the broker.
func (s *sessionSender) grantLater() {
	if !s.granting {
		s.granting = true
		s.cons.service.schedule(s.cons.client.runtime, s.grant)
	}
}

// stop implements sender.
func (s *sessionSender) stop() {
	if s.pull != nil {
		s.pull.silence.stop()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// Callbacks in the runtime may keep the sender alive for a long time.
	s.pending = nil
	s.unsent = nil
	s.isolation.stopTimer()
	s.cons.client.isolating.CompareAndSwap(s, nil)
}

// Ended implements broker.Receiver.
func (s *sessionSender) Ended(cause error) { s.cons.Ended(cause) }

// Deliver implements broker.Receiver.
func (s *sessionSender) Deliver(d *broker.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit--
	if reason := s.tooLargeReason(d); reason != "" {
		s.cons.service.schedule(s.cons.client.runtime, func() { s.skipTooLarge(d, reason) })
		return
	}
	if len(s.pending) == 0 && s.cons.shared {
		s.cons.lease.startHolding()
	}
	s.number++
	s.pending[s.number] = d
	s.marks.add(s.number, s.cons.losses.lossBefore(d), s.pending)
	s.unsent = append(s.unsent, s.number)
	if len(s.unsent) == 1 { // otherwise the first is still waiting for room
		s.send()
	}
}

// skipTooLarge returns a delivery that is too large to the broker, and grants credit for another one.
func (s *sessionSender) skipTooLarge(d *broker.Delivery, reason string) {
	d.TooLarge(reason)
	if s.pull == nil {
		s.grant()
		return
	}
	s.cons.source.Revoke(math.MaxInt) // a flow may have renewed the credit meanwhile
	s.pull.grant()
}

// send transmits the unsent deliveries that the client has room for. mu is held, which keeps them in order.
func (s *sessionSender) send() {
	caughtUp := s.resend()
	if !caughtUp {
		return
	}
	for len(s.unsent) > 0 {
		n := s.unsent[0]
		d := s.pending[n]
		full := s.sent.bytes > 0 && s.sent.bytes+len(d.Message.Body) > maxUnsettledBytes
		if s.pull == nil && full && !s.sent.hasIdleHandler() {
			s.returns.watchUnsent()
			return
		}
		waits := s.isolation.isolates(d)
		if waits {
			s.returns.watchUnsent()
			return
		}
		if s.isolation.suspicionOf(d) > 0 {
			s.isolation.suspect = n
		}
		posted := s.transmit(transmission{number: n, follows: s.follows(d.Message)}, d)
		if !posted {
			s.retryLater()
			return
		}
		s.sent.count(d.Message, 1)
		s.sent.setLast(d.Message, n)
		s.unsent = s.unsent[1:]
	}
	if s.sent.hasIdleHandler() && len(s.pending) > s.sent.runnable && s.credit <= s.cons.window/2 {
		s.grantLater() // for the messages that wait behind others of their group
	}
}

func (s *sessionSender) retryLater() {
	if s.stalled == nil {
		s.stalled = time.AfterFunc(stallRetry-rand.N(stallRetry/2), s.retry)
	}
}

// retry sends the deliveries that were held back for lack of memory budget or room in the runtime.
func (s *sessionSender) retry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stalled != nil {
		s.stalled.Stop()
		s.stalled = nil
		s.send()
	}
}

// sentDelivery returns a delivery that the client has and has not settled, or nil. mu is held.
func (s *sessionSender) sentDelivery(n uint64) *broker.Delivery {
	if len(s.unsent) > 0 && n >= s.unsent[0] && n <= s.number {
		return nil
	}
	return s.pending[n]
}

func (s *sessionSender) sentCount() int { return len(s.pending) - len(s.unsent) }

// take removes and returns a sent, unsettled delivery, or returns nil. It then sends the deliveries that have room.
func (s *sessionSender) take(n uint64) *broker.Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.sentDelivery(n)
	if d == nil {
		return nil
	}
	delete(s.pending, n)
	s.sent.count(d.Message, -1)
	s.cons.countFinished(1)
	s.isolation.noteSettled()
	s.send()
	return d
}

// settle implements sender.
func (s *sessionSender) settle(n uint64, how broker.Outcome, reason string) (givenUp bool) {
	s.cons.settling.Lock()
	defer s.cons.settling.Unlock()
	var followers []*broker.Delivery
	if how != broker.Accepted {
		followers = s.takeFollowers(n)
	}
	d := s.take(n)
	if d == nil {
		return false
	}
	if how == broker.Accepted {
		d.Accept()
	} else {
		fail(d, how, reason, followers)
	}
	s.proceed()
	return d.WasGivenUp()
}

// proceed follows the settling of a delivery.
func (s *sessionSender) proceed() {
	if s.cons.closing.Load() {
		s.finishClosing()
	} else {
		s.grant()
	}
}

// pause implements sender. The messages of a shared queue go to other consumers meanwhile.
func (s *sessionSender) pause() {
	if s.cons.shared {
		s.cons.source.Suspend()
	} else if s.cons.plain {
		s.beginOutage()
	}
}

// resume implements sender.
func (s *sessionSender) resume(parked bool) {
	if s.cons.plain {
		s.endOutage(parked)
	}
	if !s.cons.shared || s.cons.closing.Load() {
		return
	}
	s.cons.source.Resume(s)
	if s.pull != nil {
		s.pull.grant()
		return
	}
	s.mu.Lock()
	s.credit = 0
	s.mu.Unlock()
	s.grant()
}
