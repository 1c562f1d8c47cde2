package broker

import (
	"slices"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// consumer implements Consumer.
type consumer struct {
	queue     *queue
	serial    uint64
	receiver  Receiver
	options   ConsumerOptions
	credit    int
	held      priorityList
	heldBytes int
	scan      *scan        // nil if the consumer takes every message
	blocked   priorityList // messages of the consumer's groups that wait until it can take them
	consumerGroups
	turn       uint64 // when it was last chosen; see dispatcher.choose
	creditSlot slot   // in consumerSet.credited
	closed     bool
	suspended  bool
}

// Consume implements Queue.
func (q *queue) Consume(r Receiver, o ConsumerOptions) (Consumer, error) {
	if o.Browse {
		return q.browsers.add(r, o)
	}
	c, err := q.consumers.add(r, o)
	if err != nil {
		q.deleteIfOrphaned()
		return nil, err
	}
	return c, nil
}

// Grant implements Consumer.
func (c *consumer) Grant(deliveries int) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if !c.closed && !c.suspended && deliveries > 0 {
		q.consumers.grant(c, deliveries)
		q.dispatcher.unblock(c)
		q.dispatcher.dispatch()
	}
}

// Suspend implements Consumer.
func (c *consumer) Suspend() {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	c.suspended = true
	q.consumers.detach(c)
	q.dispatcher.update()
}

// Resume implements Consumer.
func (c *consumer) Resume(r Receiver) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if !c.closed && c.suspended {
		c.receiver = r
		c.suspended = false
		q.consumers.attach(c)
		c.regainGroups()
	} else if q.deleted && c.suspended {
		NotifyEnd(r, ErrNoAddress) // the deletion told only the active consumers
	}
}

// regainGroups assigns the groups of the held messages to the consumer again, unless another has taken them.
func (c *consumer) regainGroups() {
	dp := &c.queue.dispatcher
	for _, d := range c.held.appendTo(nil) {
		if dp.groupConsumer(d) == nil {
			dp.assignGroup(d, c)
		}
	}
}

// Close implements Consumer.
func (c *consumer) Close() { c.close(nil) }

// close removes the consumer. blame may be nil.
func (c *consumer) close(blame func(*Delivery) jobblame.Blame) {
	q := c.queue
	q.mu.Lock()
	if c.closed {
		q.mu.Unlock()
		return
	}
	q.resources.journal.Hold()
	defer q.resources.journal.Release()
	q.consumers.remove(c)
	held := c.held.appendTo(nil)
	if blame == nil {
		blame = blameFirstSeen(held)
	}
	var dead []*deadLetter
	for _, d := range slices.Backward(held) {
		q.unacked.takeBack(d)
		letter := q.unacked.requeue(d, c, blame(d))
		if letter != nil {
			dead = append(dead, letter)
		}
	}
	if q.consumers.count() == 0 && q.options.purge {
		q.backlog.dropAll(drops.Purged)
	}
	q.loader.settled()
	q.dispatcher.update()
	q.pager.trim()
	q.mu.Unlock()
	for _, letter := range dead {
		letter.move()
	}
	q.deleteIfOrphaned()
}

// Retire implements Consumer.
func (c *consumer) Retire() {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := c.heldBuckets()
	if len(kept) == 0 {
		c.suspended = true
		q.consumers.detach(c)
	} else {
		q.consumers.release(c, func(bucket uint32) bool { return kept[bucket] }, c.groupsWithAside())
	}
	q.dispatcher.update()
}

// Revoke implements Consumer.
func (c *consumer) Revoke(deliveries int) int {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.consumers.spend(c, min(max(deliveries, 0), c.credit))
}

// Drain implements Consumer.
func (c *consumer) Drain() int {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	q := c.queue
	defer q.dispatcher.dispatch() // other consumers may take the messages that were loaded
	for {
		placeholder := c.awaited()
		lent := placeholder != nil && !q.loader.affordable()
		if placeholder == nil || lent && !q.loader.canLend() {
			return q.consumers.spend(c, c.credit)
		}
		if err := q.loader.load(placeholder, lent); err != nil {
			return q.consumers.spend(c, c.credit)
		}
	}
}

// awaited delivers the messages that are in memory. It returns the placeholder that must be loaded before the consumer
// can use the rest of its credit, if any.
func (c *consumer) awaited() *Delivery {
	q := c.queue
	next := q.dispatcher.deliver()
	for ; c.scan != nil && c.scan.searching; next = q.dispatcher.deliver() {
		c.scan.catchUp()
	}
	if placeholder := c.wantedPage(); placeholder != nil {
		return placeholder
	}
	switch {
	case c.credit == 0 || c.options.revoked() || c.standsBy():
		return nil
	case c.scan != nil && (c.scan.page != nil || c.scan.match == nil):
		return c.scan.page
	}
	return next
}
