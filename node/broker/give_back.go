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
	q.consumers.release(c, c.busyGroups())
	q.loader.settled()
	q.dispatcher.update()
	q.mu.Unlock()
	for _, letter := range dead {
		letter.move()
	}
}

// busyGroups returns the buckets of the groups that the consumer holds a message of, or has paused.
func (c *consumer) busyGroups() map[uint32]bool {
	busy := map[uint32]bool{}
	for _, d := range c.held.appendTo(nil) {
		if d.Message.Group != "" {
			busy[groupOf(d.Message.Group)] = true
		}
	}
	for key, g := range c.groups {
		if g.pause != nil {
			busy[groupOf(key)] = true
		}
	}
	return busy
}
