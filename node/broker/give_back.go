package broker

// GiveBack implements Consumer.
func (c *consumer) GiveBack(deliveries []*Delivery) {
	if len(deliveries) == 0 {
		return
	}
	q := c.queue
	q.resources.journal.Hold()
	defer q.resources.journal.Release()
	q.mu.Lock()
	var dead []*deadLetter
	for _, d := range deliveries {
		d.Unseen()
		letter := q.unacked.settle(d, Returned)
		if letter != nil {
			dead = append(dead, letter)
		}
	}
	held := c.heldBuckets()
	busy := func(bucket uint32) bool { return held[bucket] || c.pausedIn[bucket] > 0 }
	q.consumers.release(c, busy, c.groupsBelowLimit())
	q.loader.settled()
	q.dispatcher.update()
	q.mu.Unlock()
	for _, letter := range dead {
		letter.move()
	}
}

// heldBuckets returns the buckets of the groups that the consumer holds a message of.
func (c *consumer) heldBuckets() map[uint32]bool {
	held := map[uint32]bool{}
	for _, d := range c.held.appendTo(nil) {
		if d.Message.Group != "" {
			held[groupOf(d.Message.Group)] = true
		}
	}
	return held
}
