package host

import (
	"sync"
	"time"
)

// maxWeight is how many bytes of received frames and messages may wait for the loop. Above it, the goroutines that read
// from the network block, which applies back-pressure to the senders.
const maxWeight = 4 << 20

// maxBatch is the maximum number of inputs in one turn of the loop.
const maxBatch = 256

// Deferred inputs (see putLate) wake the loop after maxLate, or as soon as manyLate inputs are waiting.
const (
	maxLate  = 2 * time.Millisecond
	manyLate = 64
)

// atRest is how long the loop must have been idle, with messages in flight, before a sender runs it on its own
// goroutine. A message that is posted sooner is probably part of a burst, and goes to the loop's goroutine to be
// batched.
const atRest = 50 * time.Microsecond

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

	mu     sync.Mutex // guards the fields below
	room   sync.Cond  // signalled when weight falls or the inbox closes
	items  []weighed
	taken  int  // how many of items the loop has already taken
	urgent bool // the waiting inputs need a turn at once
	weight int  // bytes held by the waiting inputs
	closed bool
	owned  bool        // some goroutine owns the loop
	alone  bool        // only the loop's own goroutine may own the loop
	stream time.Time   // when the loop became idle with messages in flight; zero if there were none
	late   *time.Timer // wakes the loop for deferred inputs
	armed  bool        // the timer late is running
}

// weighed is an input with the number of bytes that it counts towards maxWeight.
type weighed struct {
	input
	weight int
}

// newInbox returns an inbox whose loop starts out owned, so that nothing else runs the loop before its goroutine
// starts.
func newInbox() *inbox {
	b := &inbox{wake: make(chan struct{}, 1), owned: true}
	b.room.L = &b.mu
	b.late = time.AfterFunc(time.Hour, b.hurry)
	b.late.Stop()
	return b
}

// put adds an input and wakes the loop, without blocking. It returns false if the inbox is closed.
func (b *inbox) put(in input) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.add(in, 0) {
		return false
	}
	b.urgent = true
	b.rouse()
	return true
}

// putLate is like put, but defers the input so that it can share a turn with others. The loop takes the input in its
// next turn, which is due after maxLate at the latest; claim starts that turn earlier.
func (b *inbox) putLate(in input) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.add(in, 0) {
		return false
	}
	if len(b.items)-b.taken >= manyLate {
		b.urgent = true
		b.rouse()
	} else if !b.owned {
		b.arm()
	}
	return true
}

// arm starts the timer for deferred inputs, unless it is running. The caller holds mu.
func (b *inbox) arm() {
	if !b.armed {
		b.armed = true
		b.late.Reset(maxLate)
	}
}

// hurry wakes the loop for the deferred inputs when their timer fires.
func (b *inbox) hurry() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.armed = false
	if b.waits() {
		b.urgent = true
		b.rouse()
	}
}

// waits reports whether any input is waiting. The caller holds mu.
func (b *inbox) waits() bool { return b.taken < len(b.items) }

func (b *inbox) empty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.waits()
}

// putLone is like put, but lets the caller run an idle loop (see atRest). If own is true, the caller has become the
// owner and must call loop.runHere. ok is false if the inbox is closed.
func (b *inbox) putLone(in input) (own, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.add(in, 0) {
		return false, false
	}
	b.urgent = true
	if b.owned || time.Since(b.stream) < atRest {
		b.rouse()
		return false, true
	}
	return b.own(), true
}

// putWeighed adds an input that holds weight bytes of received data. It blocks while more than maxWeight bytes are
// waiting. If own is true, the caller has become the owner and must call loop.runHere.
func (b *inbox) putWeighed(in input, weight int) (own bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.weight > maxWeight && !b.closed {
		b.room.Wait()
	}
	if !b.add(in, weight) {
		return false
	}
	b.urgent = true
	return b.own()
}

// claim makes all waiting inputs urgent, including deferred ones. If own is true, the caller has become the owner and
// must call loop.runHere.
func (b *inbox) claim() (own bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.waits() {
		return false
	}
	b.urgent = true
	return b.own()
}

// own makes the caller the owner of an idle loop, and reports whether it did. If alone is set, it wakes the loop's
// goroutine instead. The caller holds mu.
func (b *inbox) own() bool {
	if b.alone {
		b.rouse()
	}
	own := !b.owned
	b.owned = true
	return own
}

// release gives up ownership of the loop. If urgent inputs are waiting, it returns false and the caller remains the
// owner. flows says whether messages are in flight.
func (b *inbox) release(flows bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.urgent {
		return false
	}
	if b.waits() {
		b.arm()
	}
	b.owned = false
	b.stream = time.Time{}
	if flows {
		b.stream = time.Now()
	}
	return true
}

// pass transfers ownership from the caller to the loop's goroutine.
func (b *inbox) pass() { b.wake <- struct{}{} }

// rouse wakes the loop's goroutine as the owner, unless the loop has an owner. The caller holds mu.
func (b *inbox) rouse() {
	if !b.owned {
		b.owned = true
		b.wake <- struct{}{}
	}
}

// add appends an input, and returns false if the inbox is closed. The caller holds mu.
func (b *inbox) add(in input, weight int) bool {
	if b.closed {
		return false
	}
	b.items = append(b.items, weighed{in, weight})
	b.weight += weight
	return true
}

// take moves up to maxBatch of the oldest inputs to the end of batch.
func (b *inbox) take(batch []input) []input {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := min(b.taken+maxBatch, len(b.items))
	for i := b.taken; i < n; i++ {
		batch = append(batch, b.items[i].input)
		b.weight -= b.items[i].weight
	}
	clear(b.items[b.taken:n])
	b.taken = n
	if left := len(b.items) - n; left <= n {
		copy(b.items, b.items[n:])
		clear(b.items[max(left, n):])
		b.items = b.items[:left]
		b.taken = 0
	}
	b.urgent = b.waits()
	b.room.Broadcast()
	return batch
}

// close makes the inbox refuse further inputs, and returns those that were still waiting.
func (b *inbox) close() []weighed {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.late.Stop()
	b.room.Broadcast()
	rest := b.items[b.taken:]
	b.items = nil
	b.taken = 0
	return rest
}
