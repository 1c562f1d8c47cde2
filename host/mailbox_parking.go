package host

import "time"

// This file lets the messages of other senders begin while a listener waits for a send to its own sender. The waiting
// worker is parked: it gives its turn to a new worker, and takes a turn back before its send returns. So no more
// listener calls execute at once than the concurrency allows; maxUnparkWait has the exception.

// maxUnparkWait is how long parked workers wait while no turn comes free. After that, the call that has the turn
// probably needs a lock that one of them holds. So one goes on, and no worker is parked again. web/src/api/inbox.ts has
// the same value.
const maxUnparkWait = 5 * time.Second

// park gives away the turn of the worker that is blocked in c. It reports false for a loop over Messages, which no
// other worker can continue.
func (mb *mailbox) park(c *call) bool {
	if c.worker.replace == nil {
		return false
	}
	mb.orderBy(bySender)
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if c.parked || c.returning {
		return true
	}
	if mb.neverParks {
		return false
	}
	c.parked = true
	handedOver := mb.handOverTurn()
	if !handedOver {
		go c.worker.replace()
	}
	return true
}

// unpark waits for a turn if the worker was parked during c.
func (mb *mailbox) unpark(c *call, closed <-chan struct{}) {
	mb.mu.Lock()
	c.returning = true
	if !c.parked {
		mb.mu.Unlock()
		return
	}
	turn := make(chan struct{})
	mb.unparking = append(mb.unparking, turn)
	mb.mu.Unlock()
	mb.wake()
	for wait := maxUnparkWait; wait > 0; wait = mb.takeTurnIfStuck() {
		select {
		case <-turn:
			return
		case <-closed:
			return
		case <-time.After(wait):
		}
	}
}

// takeTurnIfStuck returns how much longer the caller must wait, or 0 if it may go on without a turn.
func (mb *mailbox) takeTurnIfStuck() time.Duration {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if left := maxUnparkWait - time.Since(mb.lastTurn); left > 0 {
		return left
	}
	mb.neverParks = true
	mb.lastTurn = time.Now()
	return 0
}

// handOverTurn gives the caller's turn to a worker that waits for one, if there is any. The caller holds mu.
func (mb *mailbox) handOverTurn() bool {
	if len(mb.unparking) == 0 {
		return false
	}
	mb.lastTurn = time.Now()
	close(mb.unparking[0])
	mb.unparking = mb.unparking[1:]
	return true
}

// waitsFor reports whether later messages of m's sender wait until m is handled.
func (mb *mailbox) waitsFor(m *Message) bool {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	return len(mb.behind[m.key]) > 0
}
