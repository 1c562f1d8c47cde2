package native

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/serial"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// rateLine stands for the destination in the name of a client's line for its rate limits.
	rateLine = ""
	// lineOverhead estimates the memory of a line's goroutine.
	lineOverhead = 8 << 10
)

// waitingLines holds the requests that a rate limit or a full queue delays, outside their clients' task queues. A
// client has one line for its rate limits, and one for each full destination. A line keeps the order of its requests,
// and holds up nothing else. The zero value is ready to use.
type waitingLines struct {
	budget  *budget.Budget // may be nil
	tasks   serial.Queues  // one for each line
	stopped atomic.Bool

	mu      sync.Mutex
	clients map[address.Address]*waitingClient
}

// A waitingClient is a client that has a waiting request.
type waitingClient struct {
	lines      map[string]*line // by destination
	bytes      int              // of all but the replies, whose delay is their callers' doing
	unanswered list.List        // of *waitingRequest, in order of arrival; the first is no probe
}

type line struct {
	places, bytes int
	cause         error // the latest refusal that has made a request wait
}

// A waitingRequest is in a line, or is a probe. waitingLines.mu guards it once it is added.
type waitingRequest struct {
	size    int
	isReply bool // it is answered already
	run     func()
	// If its turn has not come by the deadline, refuse gets the line's cause in place of run. refuse may be nil.
	deadline time.Time
	refuse   func(cause error)

	line  *line // nil for a probe
	timer *time.Timer
	place *list.Element // in unanswered
}

// empty reports whether no client has a waiting request. It takes no lock.
func (w *waitingLines) empty() bool { return w.tasks.Size() == 0 }

func (w *waitingLines) busy(runtime address.Address, at string) bool {
	if w.empty() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	return c != nil && c.lines[at] != nil
}

// add puts a request at the end of one of a client's lines. cause may be nil. add fails if the line or the memory
// budget is full.
func (w *waitingLines) add(runtime address.Address, at string, cause error, r *waitingRequest) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	if c == nil {
		c = &waitingClient{lines: map[string]*line{}}
	}
	overhead := requestOverhead
	if r.line = c.lines[at]; r.line == nil {
		r.line = &line{cause: errBusy}
		overhead += lineOverhead
	}
	if r.line.bytes >= maxQueuedBytes {
		return errBusy
	}
	if err := w.budget.Reserve(budget.Buffers, overhead+r.size, max(c.bytes, r.line.bytes)); err != nil {
		return err
	}
	if w.clients == nil {
		w.clients = map[address.Address]*waitingClient{}
	}
	w.clients[runtime] = c
	c.lines[at] = r.line
	r.line.places++
	c.count(r, overhead+r.size)
	if cause != nil {
		r.line.cause = cause
	}
	if !r.isReply {
		r.place = c.unanswered.PushBack(r)
	}
	if r.refuse != nil {
		r.timer = time.AfterFunc(time.Until(r.deadline), func() { w.end(c, r, true) })
	}
	w.tasks.Add(runtime.String()+" "+at, overhead, func() {
		w.end(c, r, false)
		w.leave(runtime, at, r, overhead)
	})
	return nil
}

func (c *waitingClient) count(r *waitingRequest, bytes int) {
	if r.line != nil {
		r.line.bytes += bytes
	}
	if !r.isReply {
		c.bytes += bytes
	}
}

// end runs or refuses a request, unless that has begun already. It then frees the request's bytes, and answers the
// probes that no longer wait for any.
func (w *waitingLines) end(c *waitingClient, r *waitingRequest, overdue bool) {
	w.mu.Lock()
	run, refuse, cause := r.run, r.refuse, r.line.cause
	r.run, r.refuse = nil, nil
	if r.timer != nil {
		r.timer.Stop()
	}
	w.mu.Unlock()
	switch {
	case run == nil:
		return
	case overdue:
		refuse(cause)
	default:
		run()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.free(c, r)
	for c.unanswered.Len() > 0 {
		probe := c.unanswered.Front().Value.(*waitingRequest)
		if probe.line != nil {
			break
		}
		w.free(c, probe)
		probe.run()
	}
}

// free needs mu.
func (w *waitingLines) free(c *waitingClient, r *waitingRequest) {
	if r.place != nil {
		c.unanswered.Remove(r.place)
	}
	c.count(r, -r.size)
	w.budget.Release(budget.Buffers, r.size)
}

// leave frees a request's place in its line.
func (w *waitingLines) leave(runtime address.Address, at string, r *waitingRequest, overhead int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	c.count(r, -overhead)
	w.budget.Release(budget.Buffers, overhead)
	if r.line.places--; r.line.places == 0 {
		delete(c.lines, at)
	}
	if len(c.lines) == 0 {
		delete(w.clients, runtime)
	}
}

// postponeProbe calls answer, which must not block, once the client's waiting requests have their answers. A client
// takes a request for lost if a later probe is answered first. postponeProbe reports false, and does not call answer,
// if there are no such requests or there is no memory.
func (w *waitingLines) postponeProbe(runtime address.Address, answer func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	if c == nil || c.unanswered.Len() == 0 || c.bytes >= 2*maxQueuedBytes {
		return false
	}
	r := &waitingRequest{size: requestOverhead, run: answer}
	if err := w.budget.Reserve(budget.Buffers, r.size, c.bytes); err != nil {
		return false
	}
	c.count(r, r.size)
	r.place = c.unanswered.PushBack(r)
	return true
}

// stop returns once the waiting requests have noticed it, and ended.
func (w *waitingLines) stop() {
	w.stopped.Store(true)
	w.tasks.AwaitIdle()
}
