package stored

import (
	"cmp"
	"context"
	"slices"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	maxPending    = 32 << 20
	entryOverhead = 128
	batchBytes    = 256 << 10
)

// An appendCall is one call of Append.
type appendCall struct {
	first uint64 // the number of its first entry
	left  int    // entries that are neither stored nor refused
	err   error  // the first error
	done  chan struct{}
}

type pendingEntry struct {
	data []byte // the encoded entry, with its length prefix
	call *appendCall
}

// A writer numbers a member's entries and uploads them to the node. Only one batch is in flight at a time; entries
// added meanwhile go into the next batch.
type writer struct {
	id        uint64
	service   *service
	envelopes envelopes
	whole     bool
	share     func(roomwire.LogBatch)
	chain     appendChain // only send uses it

	monitor layer.Monitor
	queue   []pendingEntry
	first   uint64 // the number of the queue's first entry
	bytes   int
}

func (w *writer) pending() int {
	w.monitor.Lock()
	defer w.monitor.Unlock()
	return len(w.queue)
}

// add queues entries, and starts the send goroutine if the queue was empty. It returns nil if too much is pending.
func (w *writer) add(values []Value) *appendCall {
	w.monitor.Lock()
	defer w.monitor.Unlock()
	if w.bytes+len(w.queue)*entryOverhead > maxPending {
		return nil
	}
	if len(w.queue) == 0 {
		go w.send()
	}
	c := &appendCall{left: len(values), done: make(chan struct{})}
	c.first = w.first + uint64(len(w.queue))
	b := roomwire.LogBatch{Writer: w.id, First: c.first}
	for i, v := range values {
		data := roomwire.AppendSized(nil, w.envelopes.sealEntry(w.id, b.First+uint64(i), v.content()))
		w.queue = append(w.queue, pendingEntry{data, c})
		w.bytes += len(data)
		if len(b.Body) <= maxShared {
			b.Body = append(b.Body, data...)
		}
	}
	w.share(b) // under the lock, so that batches are shared in order
	return c
}

// send uploads batches until the queue is empty.
func (w *writer) send() {
	for more := true; more; {
		// The node trims a log by whole batches, so a batch must be small compared with the log.
		limit := min(batchBytes, w.service.info.Load().MaxBytes/4)
		w.monitor.Lock()
		q := roomwire.LogRequest{Do: roomwire.LogAppend, Writer: w.id, First: w.first, Whole: w.whole}
		body := slices.Clone(w.queue[0].data)
		n := 1
		for ; n < len(w.queue) && len(body)+len(w.queue[n].data) <= limit; n++ {
			body = append(body, w.queue[n].data...)
		}
		w.monitor.Unlock()
		err := w.chain.append(w.service, q, body, n)
		w.monitor.Update(func() {
			for _, e := range w.queue[:n] {
				e.call.err = cmp.Or(e.call.err, err)
				e.call.left--
				if e.call.left == 0 {
					close(e.call.done)
				}
			}
			clear(w.queue[:n])
			w.queue = w.queue[n:]
			w.first += uint64(n)
			w.bytes -= len(body)
			more = len(w.queue) > 0
		})
	}
}

// awaitSettled returns when the entry with this number is not pending, or when ctx ends.
func (w *writer) awaitSettled(ctx context.Context, number uint64) {
	w.monitor.Await(ctx, func() bool { return w.first > number || len(w.queue) == 0 })
}

func (w *writer) flush(ctx context.Context) (left int) {
	var settled uint64
	w.monitor.Await(ctx, func() bool {
		if w.service.room.Alive.Err() != nil { // the pending entries fail, and left keeps its previous value
			return true
		}
		if settled != 0 && w.first > settled {
			w.service.room.Port.Flushes().Progressed()
		}
		settled = w.first
		left = len(w.queue)
		return left == 0
	})
	return left
}
