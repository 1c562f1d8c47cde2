package broker

import "runtime"

// scanStep is how many messages a selector may reject before the queue's lock is released for others.
const scanStep = 128

// A scan is a selective consumer's progress through the waiting messages. It remembers which messages the consumer does
// not want, so that a backlog is examined only once. The queue's lock guards it.
type scan struct {
	consumer  *consumer
	cursors   [MaxPriority + 1]cursor
	match     *Delivery // the result of advance; valid only during one iteration of dispatch
	page      *Delivery // the placeholder at which advance stopped, if any
	rejected  int       // messages skipped since the last match
	searching bool      // a long search continues in the background, and dispatch does not wait for it
	yielded   bool      // the scan skipped a message only because another consumer has its group
}

// A cursor marks the messages of one priority that a scan has rejected.
type cursor struct {
	passed *Delivery // this delivery and all before it are rejected
	// After the cursor has moved back for a returned message, the deliveries numbered above resumeAfter, up to and
	// including resume, are also rejected.
	resume      *Delivery
	resumeAfter uint64
}

// next returns the first message that is not known to be rejected.
func (c *cursor) next(l *list) *Delivery {
	d := l.first
	if c.passed != nil {
		d = c.passed.next
	}
	if c.resume != nil && (d == nil || d.number > c.resumeAfter) {
		if d != nil && d.number <= c.resume.number {
			c.passed = c.resume
			d = c.resume.next
		}
		c.resume = nil
	}
	return d
}

func (s *scan) accepts(d *Delivery) bool {
	if !s.consumer.wants(d) {
		return false
	}
	if assigned := s.consumer.queue.dispatcher.groupConsumer(d); assigned != nil && assigned != s.consumer {
		s.yielded = true
		return false
	}
	return true
}

// advance looks for the consumer's next message. It returns false if it rejected scanStep messages without a result.
func (s *scan) advance() bool {
	waiting := s.consumer.queue.backlog.ready()
	left := scanStep
	s.match = nil
	s.page = nil
	for set := waiting.used; set != 0; set = set.rest() {
		c := &s.cursors[set.highest()]
		level := waiting.level(set.highest())
		for d := c.next(level); d != nil; d = c.next(level) {
			if d.page != nil {
				s.page = d
				if s.rejected < scanStep { // other consumers wait for a short search only
					s.match = d
				}
				return true
			}
			accepted := s.accepts(d)
			if accepted {
				s.match = d
				s.rejected = 0
				return true
			}
			c.passed = d
			s.rejected++
			left--
			if left == 0 {
				return false
			}
		}
	}
	s.rejected = 0
	return true
}

// search sets match, or continues the search in a goroutine if it takes more than one step.
func (s *scan) search() {
	if s.searching {
		return
	}
	finished := s.advance()
	if finished {
		return
	}
	s.searching = true
	go func() {
		s.consumer.queue.mu.Lock()
		defer s.consumer.queue.mu.Unlock()
		s.catchUp()
	}()
}

// catchUp finishes a long search and delivers what it finds. It releases the queue's lock between steps.
func (s *scan) catchUp() {
	for q := s.consumer.queue; s.searching; {
		finished := s.consumer.credit == 0
		if !finished {
			finished = s.advance()
		}
		if finished {
			s.searching = false
			s.match = nil
			q.dispatcher.update()
		}
		if s.searching {
			q.yield()
		}
	}
}

// yield briefly releases the queue's lock, so that other goroutines can take it.
func (q *queue) yield() {
	q.mu.Unlock()
	runtime.Gosched()
	q.mu.Lock()
}

// inserted moves the cursor back if a message that the consumer wants appeared among the rejected ones.
func (s *scan) inserted(d *Delivery) {
	c := &s.cursors[d.Message.Priority()]
	passed := c.passed != nil && d.number <= c.passed.number
	if !passed && (c.resume == nil || d.number > c.resume.number) {
		return
	}
	accepted := s.accepts(d)
	if !accepted {
		return
	}
	if c.resume == nil {
		c.resume = c.passed
		c.resumeAfter = 0
	}
	c.resumeAfter = max(c.resumeAfter, d.number)
	if passed {
		c.passed = d.previous
	}
}

// removing moves the cursor off a message that is about to leave the list.
func (s *scan) removing(d *Delivery) {
	c := &s.cursors[d.Message.Priority()]
	if c.passed == d {
		c.passed = d.previous
	}
	if c.resume == d {
		c.resume = d.previous
	}
	if s.match == d {
		s.match = nil
	}
	if s.page == d {
		s.page = nil
	}
}

// restart forgets which messages were rejected.
func (s *scan) restart() {
	clear(s.cursors[:])
	s.match = nil
	s.page = nil
	s.yielded = false
}
