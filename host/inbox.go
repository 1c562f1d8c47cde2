package host

import (
	"sync"
	"time"
)

// maxInboxBytes is how many bytes of received frames and messages may wait for the loop. Above it, the goroutines that
// read from the network block, which applies back-pressure to the senders.
const maxInboxBytes = 4 << 20

// maxBatch is the maximum number of inputs in one turn of the loop.
const maxBatch = 256

// Deferred inputs (see putDeferred) wake the loop after maxDeferral, or as soon as maxDeferred inputs are waiting.
const (
	maxDeferral = 2 * time.Millisecond
	maxDeferred = 64
)

// minIdle is how long the loop must have been idle, with messages in flight, before a sender runs it on its own
// goroutine. A message that is posted sooner is probably part of a burst, and goes to the loop's goroutine to be
// batched.
const minIdle = 50 * time.Microsecond

// An input is a unit of work for the loop. The goroutine that owns the loop calls apply, which may therefore use all of
// the loop's state.
type input interface{ apply(*loop) }

// task is a function that runs on the loop.
type task func(*loop)

func (t task) apply(l *loop) { t(l) }

// inbox is the loop's input queue, and decides which goroutine owns the loop. Usually the owner is the loop's own
// goroutine. While the loop is idle, a goroutine that adds an input may become the owner and run the loop itself, which
// saves an isolated message a goroutine switch.
type inbox struct {
	wake chan struct{} // a send transfers ownership to the loop's goroutine

	mu               sync.Mutex // guards the fields below
	room             sync.Cond  // signalled when bytes falls or the inbox closes
	items            []sizedInput
	taken            int  // how many of items the loop has already taken
	urgent           bool // the waiting inputs need a turn at once
	size             int  // bytes held by the waiting inputs
	closed           bool
	owned            bool        // some goroutine owns the loop
	ownGoroutineOnly bool        // only the loop's own goroutine may own the loop
	idleSince        time.Time   // when the loop became idle with messages in flight; zero if there were none
	deferTimer       *time.Timer // wakes the loop for deferred inputs
	armed            bool        // deferTimer is running
}

// sizedInput is an input with the number of bytes that it counts towards maxInboxBytes.
type sizedInput struct {
	input
	size int
}

// newInbox returns an inbox whose loop starts out owned, so that nothing else runs the loop before its goroutine
// starts.
func newInbox() *inbox {
	ib := &inbox{wake: make(chan struct{}, 1), owned: true}
	ib.room.L = &ib.mu
	ib.deferTimer = time.AfterFunc(time.Hour, ib.flushDeferred)
	ib.deferTimer.Stop()
	return ib
}

// put adds an input and wakes the loop, without blocking. It returns false if the inbox is closed.
func (ib *inbox) put(in input) bool {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	if !ib.add(in, 0) {
		return false
	}
	ib.urgent = true
	ib.wakeLoop()
	return true
}

// putDeferred is like put, but defers the input so that it can share a turn with others. The loop takes the input in
// its next turn, which is due after maxDeferral at the latest; claim starts that turn earlier.
func (ib *inbox) putDeferred(in input) bool {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	if !ib.add(in, 0) {
		return false
	}
	if len(ib.items)-ib.taken >= maxDeferred {
		ib.urgent = true
		ib.wakeLoop()
	} else if !ib.owned {
		ib.arm()
	}
	return true
}

// arm starts the timer for deferred inputs, unless it is running. The caller holds mu.
func (ib *inbox) arm() {
	if !ib.armed {
		ib.armed = true
		ib.deferTimer.Reset(maxDeferral)
	}
}

// flushDeferred wakes the loop for the deferred inputs when their timer fires.
func (ib *inbox) flushDeferred() {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	ib.armed = false
	if ib.hasInputs() {
		ib.urgent = true
		ib.wakeLoop()
	}
}

// hasInputs reports whether any input is waiting. The caller holds mu.
func (ib *inbox) hasInputs() bool { return ib.taken < len(ib.items) }

func (ib *inbox) empty() bool {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	return !ib.hasInputs()
}

// putOrRun is like put, but lets the caller run an idle loop (see minIdle). If own is true, the caller has become the
// owner and must call loop.runHere. ok is false if the inbox is closed.
func (ib *inbox) putOrRun(in input) (own, ok bool) {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	if !ib.add(in, 0) {
		return false, false
	}
	ib.urgent = true
	if ib.owned || time.Since(ib.idleSince) < minIdle {
		ib.wakeLoop()
		return false, true
	}
	return ib.own(), true
}

// putReceived adds an input that holds size bytes of received data. It blocks while more than maxInboxBytes bytes are
// waiting. If own is true, the caller has become the owner and must call loop.runHere.
func (ib *inbox) putReceived(in input, size int) (own bool) {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	for ib.size > maxInboxBytes && !ib.closed {
		ib.room.Wait()
	}
	if !ib.add(in, size) {
		return false
	}
	ib.urgent = true
	return ib.own()
}

// claim makes all waiting inputs urgent, including deferred ones. If own is true, the caller has become the owner and
// must call loop.runHere.
func (ib *inbox) claim() (own bool) {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	if !ib.hasInputs() {
		return false
	}
	ib.urgent = true
	return ib.own()
}

// own makes the caller the owner of an idle loop, and reports whether it did. If ownGoroutineOnly is set, it wakes the
// loop's goroutine instead. The caller holds mu.
func (ib *inbox) own() bool {
	if ib.ownGoroutineOnly {
		ib.wakeLoop()
	}
	own := !ib.owned
	ib.owned = true
	return own
}

// release gives up ownership of the loop. If urgent inputs are waiting, it returns false and the caller remains the
// owner. inFlight says whether messages are in flight.
func (ib *inbox) release(inFlight bool) bool {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	if ib.urgent {
		return false
	}
	if ib.hasInputs() {
		ib.arm()
	}
	ib.owned = false
	ib.idleSince = time.Time{}
	if inFlight {
		ib.idleSince = time.Now()
	}
	return true
}

// pass transfers ownership from the caller to the loop's goroutine.
func (ib *inbox) pass() { ib.wake <- struct{}{} }

// wakeLoop wakes the loop's goroutine as the owner, unless the loop has an owner. The caller holds mu.
func (ib *inbox) wakeLoop() {
	if !ib.owned {
		ib.owned = true
		ib.wake <- struct{}{}
	}
}

// add appends an input, and returns false if the inbox is closed. The caller holds mu.
func (ib *inbox) add(in input, size int) bool {
	if ib.closed {
		return false
	}
	ib.items = append(ib.items, sizedInput{in, size})
	ib.size += size
	return true
}

// take moves up to maxBatch of the oldest inputs to the end of batch.
func (ib *inbox) take(batch []input) []input {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	n := min(ib.taken+maxBatch, len(ib.items))
	for i := ib.taken; i < n; i++ {
		batch = append(batch, ib.items[i].input)
		ib.size -= ib.items[i].size
	}
	clear(ib.items[ib.taken:n])
	ib.taken = n
	if left := len(ib.items) - n; left <= n {
		copy(ib.items, ib.items[n:])
		clear(ib.items[max(left, n):])
		ib.items = ib.items[:left]
		ib.taken = 0
	}
	ib.urgent = ib.hasInputs()
	ib.room.Broadcast()
	return batch
}

// close makes the inbox refuse further inputs, and returns those that were still waiting.
func (ib *inbox) close() []sizedInput {
	ib.mu.Lock()
	defer ib.mu.Unlock()
	ib.closed = true
	ib.deferTimer.Stop()
	ib.room.Broadcast()
	rest := ib.items[ib.taken:]
	ib.items = nil
	ib.taken = 0
	return rest
}
