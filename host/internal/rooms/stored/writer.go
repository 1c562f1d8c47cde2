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
	left int   // entries
	err  error // the first
	done chan struct{}
}

type pendingEntry struct {
	data []byte // with its length
	call *appendCall
}

// A writer numbers a member's entries, and has the node store them. One batch is in flight, so the rest share the next.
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

// add returns nil if too much is pending.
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
	b := roomwire.LogBatch{Writer: w.id, First: w.first + uint64(len(w.queue))}
	for i, v := range values {
		data := roomwire.AppendSized(nil, w.envelopes.sealEntry(w.id, b.First+uint64(i), v.content()))
		w.queue, w.bytes = append(w.queue, pendingEntry{data, c}), w.bytes+len(data)
		if len(b.Body) <= maxShared {
			b.Body = append(b.Body, data...)
		}
	}
	w.share(b) // with the lock, which keeps the order
	return c
}

// send runs until the queue is empty.
func (w *writer) send() {
	for more := true; more; {
		// A log that is trimmed loses whole batches, so they must be a small part of it.
		limit := min(batchBytes, w.service.info.Load().MaxBytes/4)
		w.monitor.Lock()
		q := roomwire.LogRequest{Do: roomwire.LogAppend, Writer: w.id, First: w.first, Whole: w.whole}
		body, n := slices.Clone(w.queue[0].data), 1
		for ; n < len(w.queue) && len(body)+len(w.queue[n].data) <= limit; n++ {
			body = append(body, w.queue[n].data...)
		}
		w.monitor.Unlock()
		err := w.chain.append(w.service, q, body, n)
		w.monitor.Update(func() {
			for _, e := range w.queue[:n] {
				e.call.err = cmp.Or(e.call.err, err)
				if e.call.left--; e.call.left == 0 {
					close(e.call.done)
				}
			}
			clear(w.queue[:n])
			w.queue, w.first, w.bytes = w.queue[n:], w.first+uint64(n), w.bytes-len(body)
			more = len(w.queue) > 0
		})
	}
}

func (w *writer) flush(ctx context.Context) (left int) {
	defer w.service.watchUpload(ctx)()
	var settled uint64
	w.monitor.Await(ctx, func() bool {
		if w.service.room.Alive.Err() != nil { // the entries fail, and left stays what it was before
			return true
		}
		if settled != 0 && w.first > settled {
			w.service.room.Port.Flushes().Progressed()
		}
		settled, left = w.first, len(w.queue)
		return left == 0
	})
	return left
}
