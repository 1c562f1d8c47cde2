package host

import (
	"bytes"
	"hash/maphash"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// A worker is a goroutine that handles the messages of an endpoint: a listener, or a loop over Messages or Receive.
type worker struct {
	mailbox *mailbox
	manual  bool          // the worker calls Receive, so the runtime cannot tell when it has finished a message
	replace func()        // runs another worker with the same listener; nil for a loop of the application
	retired bool          // it has given its turn to a parked worker, and ends
	message *Message      // the message being handled; guarded by the mailbox's lock, like the fields below
	began   uint64        // the value of mailbox.begun for that message
	sender  *atomic.Int32 // the counter of that message in the senderFilter
}

// A senderFilter is a counting Bloom filter of the senders whose messages are being handled. It spares most sends the
// stack trace that tells whether they answer one.
type senderFilter [64]atomic.Int32

var senderSeed = maphash.MakeSeed()

func (f *senderFilter) counter(from string) *atomic.Int32 {
	return &f[maphash.String(senderSeed, from)%uint64(len(f))]
}

// add counts a message, and returns the counter to decrement when that is finished.
func (f *senderFilter) add(from string) *atomic.Int32 {
	counter := f.counter(from)
	counter.Add(1)
	return counter
}

func (f *senderFilter) mayHave(from string) bool { return f.counter(from).Load() > 0 }

// workerTable finds workers by goroutine. A Listener has no context, so the goroutine is all that ties a blocked Send
// to the listener that called it.
type workerTable struct {
	senders senderFilter

	mu          sync.Mutex
	byGoroutine map[uint64][]*worker // the innermost loop is last
}

func (t *workerTable) add(goroutine uint64, w *worker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byGoroutine == nil {
		t.byGoroutine = map[uint64][]*worker{}
	}
	if goroutine != 0 {
		t.byGoroutine[goroutine] = append(t.byGoroutine[goroutine], w)
	}
}

func (t *workerTable) remove(goroutine uint64, w *worker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if rest := slices.DeleteFunc(t.byGoroutine[goroutine], func(other *worker) bool { return other == w }); len(rest) > 0 {
		t.byGoroutine[goroutine] = rest
	} else {
		delete(t.byGoroutine, goroutine)
	}
}

// caller returns the busy worker that runs in the calling goroutine, and the message that it is handling. If there is
// none, caller looks for a busy worker that started the calling goroutine. sure is then false, because that worker may
// not be waiting for the goroutine. w is nil if neither exists.
func (t *workerTable) caller() (w *worker, handling *Message, sure bool) {
	id, parent := goroutineIDs(make([]byte, 8<<10))
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, goroutine := range [...]uint64{id, parent} {
		for _, w := range slices.Backward(t.byGoroutine[goroutine]) {
			if m, _ := w.mailbox.state(w); m != nil && (goroutine == id || !w.manual) {
				return w, m, goroutine == id
			}
		}
	}
	return nil, nil, false
}

func goroutineID() uint64 {
	id, _ := goroutineIDs(make([]byte, 40))
	return id
}

// goroutineIDs reads the IDs of the calling goroutine and its creator from a stack trace; 0 means unknown. A stack
// trace takes microseconds, so callers avoid taking one for each message.
func goroutineIDs(buffer []byte) (id, parent uint64) {
	stack := buffer[:runtime.Stack(buffer, false)]
	number := func(before, after string) uint64 {
		_, rest, _ := bytes.Cut(stack, []byte(before))
		digits, _, whole := bytes.Cut(rest, []byte(after))
		if n, err := strconv.ParseUint(string(digits), 10, 64); whole && err == nil {
			return n
		}
		return 0
	}
	return number("goroutine ", " "), number(" in goroutine ", "\n")
}

// receiver is the worker for an endpoint's Receive calls. It stays in the worker table only as long as all sampled
// calls come from one goroutine.
type receiver struct {
	worker

	mu        sync.Mutex
	goroutine uint64
	sampled   time.Time
	calls     int
	retired   bool
}

// Receive checks its caller's goroutine ID on the first sampledCalls calls, and then at most once per sampleInterval.
const (
	sampledCalls   = 64
	sampleInterval = 2 * time.Millisecond
)

// called samples the goroutine that calls Receive. The first call registers the worker, and a call from another
// goroutine removes the worker from the table for good.
func (r *receiver) called(table *workerTable) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retired || r.calls == sampledCalls && time.Since(r.sampled) < sampleInterval {
		return
	}
	switch id := goroutineID(); {
	case r.calls == 0:
		r.goroutine = id
		r.mailbox.join(&r.worker)
		table.add(id, &r.worker)
	case id != r.goroutine:
		r.retired = true
		table.remove(r.goroutine, &r.worker)
	}
	r.calls = min(r.calls+1, sampledCalls)
	r.sampled = time.Now()
}

// retire stops tracking Receive, because the endpoint is closed, or a listener or a loop over Messages takes over.
func (r *receiver) retire(table *workerTable) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = true
	table.remove(r.goroutine, &r.worker)
	r.mailbox.leave(&r.worker)
}
