package broker

import "math"

// A subscriber fetches the current state when it hears of a loss. Older messages would overwrite that state, so each
// loss has a place in the subscription, and the subscriber hears of it there.

// A lossPlace is the place of the losses up to a revision. The zero value means none.
type lossPlace struct {
	revision uint64
	next     uint64 // the number of the first message behind it
}

// atEnd is lossPlace.next until a message follows the loss.
const atEnd = math.MaxUint64

// lossPlaces has the losses that the subscriber has not reached. Those between first and last count as last, so a
// subscription that stays full reports one loss for each time that its messages are replaced.
type lossPlaces struct {
	reached     uint64    // the revision before them
	passed      lossPlace // the latest that a delivery has announced
	first, last lossPlace
}

// lose records a loss behind all messages so far. mu is held.
func (l *Losses) lose() {
	p := &l.places
	if !l.ahead.Load() {
		p.reached = l.Revision()
	}
	l.ahead.Store(true)
	l.draw()
	if p.first.revision == 0 || p.first.next == atEnd {
		p.first = lossPlace{l.Revision(), atEnd}
	} else {
		p.last = lossPlace{l.Revision(), atEnd}
	}
}

// enqueued notes the number of a new message. The queue's lock is held.
func (l *Losses) enqueued(number uint64) {
	if !l.ahead.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.places.first.next = min(l.places.first.next, number)
	l.places.last.next = min(l.places.last.next, number)
}

// pass moves beyond the places up to a message's number, and returns the revision of the last, or 0.
func (p *lossPlaces) pass(number uint64) (revision uint64) {
	for p.first.revision != 0 && p.first.next <= number {
		revision = p.first.revision
		p.passed = p.first
		p.first = p.last
		p.last = lossPlace{}
	}
	return revision
}

// HasLossAhead implements Consumer.
func (c *consumer) HasLossAhead() bool { return c.queue.losses.ahead.Load() }

// ReachedRevision implements Consumer.
func (c *consumer) ReachedRevision() uint64 {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	oldest := numberOrEnd(c.held.oldest(q.backlog.oldest()))
	return q.losses.reach(oldest)
}

func (l *Losses) reach(oldest uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ahead.Load() {
		return l.Revision()
	}
	p := &l.places
	p.pass(oldest)
	if p.passed.revision != 0 && p.passed.next <= oldest {
		p.reached = p.passed.revision
		p.passed = lossPlace{}
		l.ahead.Store(p.first.revision != 0)
	}
	return p.reached
}

// LossBefore returns the revision of a loss between the earlier deliveries and this one, or 0. It may be called only
// in Receiver.Deliver, once.
func (d *Delivery) LossBefore() uint64 {
	q, isLocal := d.Giver.(*queue)
	if !isLocal || !q.losses.ahead.Load() {
		return 0
	}
	oldest := min(d.number, numberOrEnd(q.backlog.oldest()))
	q.losses.mu.Lock()
	defer q.losses.mu.Unlock()
	return q.losses.places.pass(oldest)
}

func numberOrEnd(d *Delivery) uint64 {
	if d == nil {
		return atEnd
	}
	return d.number
}
