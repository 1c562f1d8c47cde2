package native

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// A message can expire on its way, or while it is prefetched. Its client then skips it, and says so. The delivery
// returns to its queue, which drops it as any other expired message.

// A clientExpiry lets a consumer's client skip expired messages.
type clientExpiry struct {
	cons     *consumer
	enabled  bool // see message.DestinationRequest.SkipsExpired
	doubtful doubtfulReceipts
}

// expiryOf returns message.DestinationDelivery.Expires.
func (e *clientExpiry) expiryOf(m *broker.Message) int64 {
	if !e.enabled || m.Expires.IsZero() {
		return 0
	}
	return wallclock.SteadyMilli(m.Expires)
}

// clock returns message.DestinationAnswer.Clock.
func (e *clientExpiry) clock() int64 {
	if !e.enabled {
		return 0
	}
	return wallclock.SteadyMilli(time.Now().Add(e.cons.roundTrip() / 2))
}

func (cons *consumer) roundTrip() time.Duration {
	return cons.service.Runtime.Progress(cons.client.runtime).RoundTrip
}

// expire ends a delivery that the client has skipped.
func (e *clientExpiry) expire(n uint64) {
	e.cons.sender().settleExpired(n)
	if d := e.doubtful.take(n); d != nil {
		d.Return(false)
		e.cons.sender().grant()
	}
}

// receiptLead is how far a receipt may be ahead of the request that says that its message had expired.
const receiptLead = 250 * time.Millisecond

// doubtfulReceipts holds, for receiptLead, the deliveries whose receipts came after their expiry. It is safe for
// concurrent use.
type doubtfulReceipts struct {
	mu       sync.Mutex
	byNumber map[uint64]*broker.Delivery
}

// take removes and returns a delivery, or returns nil.
func (r *doubtfulReceipts) take(n uint64) *broker.Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := r.byNumber[n]
	delete(r.byNumber, n)
	return d
}

func (r *doubtfulReceipts) add(n uint64, d *broker.Delivery) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byNumber == nil {
		r.byNumber = map[uint64]*broker.Delivery{}
	}
	r.byNumber[n] = d
}

// acceptAll is for a consumer that ends.
func (r *doubtfulReceipts) acceptAll() {
	r.mu.Lock()
	all := r.byNumber
	r.byNumber = nil
	r.mu.Unlock()
	for _, d := range all {
		d.Accept()
	}
}

// mayBeSkipped reports whether a receipt leaves it open that the handler has had a delivery.
func (e *clientExpiry) mayBeSkipped(d *broker.Delivery) bool {
	return e.enabled && !d.Message.Expires.IsZero() && time.Now().After(d.Message.Expires)
}

// acceptLater accepts doubtful deliveries after receiptLead, except those that the client says it has skipped.
func (e *clientExpiry) acceptLater(numbers ...uint64) {
	time.AfterFunc(receiptLead, func() {
		var handled []*broker.Delivery
		for _, n := range numbers {
			if d := e.doubtful.take(n); d != nil {
				handled = append(handled, d)
			}
		}
		broker.AcceptAll(handled)
		e.cons.losses.noteProgress()
	})
}

// settleExpired implements sender.
func (s *sessionSender) settleExpired(n uint64) {
	s.cons.settling.Lock()
	defer s.cons.settling.Unlock()
	if d := s.take(n); d != nil {
		d.Return(false)
		s.proceed()
	}
}

// settleExpired implements sender.
func (s *feedSender) settleExpired(n uint64) {
	defer s.grant()
	s.settling.Lock()
	defer s.settling.Unlock()
	var earlier []*broker.Delivery
	var skipped *broker.Delivery
	s.all.locked(func() {
		if n == 0 || n > s.pending.last {
			return
		}
		earlier = s.takeHandled(n - 1)
		for _, d := range s.pending.takeThrough(n) {
			skipped = d
		}
	})
	broker.AcceptAll(earlier)
	if skipped != nil {
		skipped.Return(false)
	}
}

// takeHandled removes the deliveries up to a number, and returns those to accept now. The lock is held.
func (s *feedSender) takeHandled(number uint64) []*broker.Delivery {
	var doubtful map[*broker.Delivery]bool
	var numbers []uint64
	count := s.pending.countThrough(number)
	s.countFinished(count)
	for _, d := range s.pending.all[:count] {
		if !s.expiry.mayBeSkipped(d.Delivery) {
			continue
		}
		if doubtful == nil {
			doubtful = map[*broker.Delivery]bool{}
		}
		doubtful[d.Delivery] = true
		numbers = append(numbers, d.number)
		s.expiry.doubtful.add(d.number, d.Delivery)
	}
	if len(numbers) > 0 {
		s.expiry.acceptLater(numbers...)
	}
	return slices.DeleteFunc(s.pending.takeThrough(number), func(d *broker.Delivery) bool { return doubtful[d] })
}
