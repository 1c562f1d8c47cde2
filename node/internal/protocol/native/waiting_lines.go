package native

import (
	"container/list"
	"sync"
	"sync/atomic"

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
	lines   serial.Queues
	stopped atomic.Bool

	mu      sync.Mutex
	clients map[address.Address]*waitingClient
}

// A waitingClient is a client that has a waiting request.
type waitingClient struct {
	bytes      int
	unanswered list.List // of *waitingRequest, in order of arrival; the first is no probe
}

type waitingRequest struct {
	size  int
	place *list.Element // nil if the request is already answered
	probe func()        // answers a probe; nil for a request in a line
}

func lineName(runtime address.Address, at string) string { return runtime.String() + " " + at }

// empty reports whether no client has a waiting request. It takes no lock.
func (w *waitingLines) empty() bool { return w.lines.Size() == 0 }

func (w *waitingLines) busy(runtime address.Address, at string) bool {
	return !w.empty() && w.lines.Busy(lineName(runtime, at))
}

// add runs task at the end of one of a client's lines. answers says that task answers a request. add fails if the line
// or the memory budget is full.
func (w *waitingLines) add(runtime address.Address, at string, size int, answers bool, task func()) error {
	line := lineName(runtime, at)
	r := &waitingRequest{size: requestOverhead + size}
	if !w.lines.Busy(line) {
		r.size += lineOverhead
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	if c == nil {
		c = &waitingClient{}
	}
	if err := w.budget.Reserve(budget.Buffers, r.size, c.bytes); err != nil {
		return err
	}
	added := w.lines.AddWithin(maxQueuedBytes, line, r.size, func() {
		task()
		for _, probe := range w.finish(runtime, r) {
			probe()
		}
	})
	if !added {
		w.budget.Release(budget.Buffers, r.size)
		return errBusy
	}
	if w.clients == nil {
		w.clients = map[address.Address]*waitingClient{}
	}
	w.clients[runtime] = c
	c.bytes += r.size
	if answers {
		r.place = c.unanswered.PushBack(r)
	}
	return nil
}

// postponeProbe calls answer once the client's waiting requests have their answers, because a client takes a request
// for lost if a later probe is answered first. It reports false, and does not call answer, if there are none or there
// is no memory.
func (w *waitingLines) postponeProbe(runtime address.Address, answer func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	if c == nil || c.unanswered.Len() == 0 || c.bytes >= 2*maxQueuedBytes {
		return false
	}
	if err := w.budget.Reserve(budget.Buffers, requestOverhead, c.bytes); err != nil {
		return false
	}
	c.bytes += requestOverhead
	r := &waitingRequest{size: requestOverhead, probe: answer}
	r.place = c.unanswered.PushBack(r)
	return true
}

// finish records that a request has left its line, and returns the probes that no longer wait for any.
func (w *waitingLines) finish(runtime address.Address, r *waitingRequest) (probes []func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[runtime]
	freed := r.size
	if r.place != nil {
		c.unanswered.Remove(r.place)
	}
	for c.unanswered.Len() > 0 {
		first := c.unanswered.Front().Value.(*waitingRequest)
		if first.probe == nil {
			break
		}
		c.unanswered.Remove(first.place)
		freed += first.size
		probes = append(probes, first.probe)
	}
	w.budget.Release(budget.Buffers, freed)
	if c.bytes -= freed; c.bytes == 0 {
		delete(w.clients, runtime)
	}
	return probes
}

// stop returns once the waiting requests have noticed it, and ended.
func (w *waitingLines) stop() {
	w.stopped.Store(true)
	w.lines.AwaitIdle()
}
