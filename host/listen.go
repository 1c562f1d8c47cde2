package host

import (
	"context"
	"iter"
	"runtime"
	"sync/atomic"
)

// A Listener handles messages, by default one at a time and in order. A message counts as delivered when the call
// returns. A slow listener slows down the senders to its endpoint. While a call waits in a Send to the sender of its
// message, the messages of other senders are handled.
type Listener func(*Message)

// ListenOptions configure a listener.
type ListenOptions struct {
	// Concurrency is how many calls of the listener may run at once; 0 means 1. The messages of each sender are still
	// handled one at a time, in order.
	Concurrency int
}

func checkConcurrency(n int) error {
	if n < 0 {
		return badOption("Concurrency must not be negative, got %d", n)
	}
	return nil
}

// Listen starts a goroutine that passes all messages to listener, one at a time.
func (e *Endpoint) Listen(listener Listener) { e.listen(listener, 1, nil) }

// ListenWith is Listen with options.
func (e *Endpoint) ListenWith(listener Listener, o ListenOptions) error {
	if listener == nil {
		return badOption("listen at %s: listener must not be nil", e.Address())
	}
	if err := checkConcurrency(o.Concurrency); err != nil {
		return err
	}
	e.listen(listener, o.Concurrency, bySender)
	return nil
}

func bySender(m *Message) string { return m.From }

// listen starts up to concurrency workers that call listener. Messages with the same key are handled in order.
func (e *Endpoint) listen(listener Listener, concurrency int, key func(*Message) string) {
	if concurrency <= 1 {
		go e.serve(listener)
		return
	}
	e.mailbox.orderBy(key)
	// Workers start on demand, so that a generous limit costs nothing.
	var extra, busy atomic.Int64
	var handle Listener
	handle = func(m *Message) {
		wanted := min(busy.Add(1), int64(concurrency-1))
		for n := extra.Load(); n < wanted; n = extra.Load() {
			if extra.CompareAndSwap(n, n+1) {
				go e.serve(handle)
			}
		}
		listener(m)
		busy.Add(-1)
	}
	go e.serve(handle)
}

func (e *Endpoint) serve(listener Listener) {
	for m := range e.messages(context.Background(), func() { e.serve(listener) }) {
		listener(m)
	}
}

// Messages yields messages one at a time, until ctx ends or the endpoint is closed.
func (e *Endpoint) Messages(ctx context.Context) iter.Seq[*Message] { return e.messages(ctx, nil) }

// messages is the loop of one worker. See worker.replace.
func (e *Endpoint) messages(ctx context.Context, replace func()) iter.Seq[*Message] {
	return func(yield func(*Message) bool) {
		e.acknowledgePrevious()
		e.receiver.retire(&e.runtime.workers)
		w := &worker{mailbox: &e.mailbox, replace: replace}
		goroutine := goroutineID()
		e.mailbox.join(w)
		defer e.mailbox.leave(w)
		e.runtime.workers.add(goroutine, w)
		defer e.runtime.workers.remove(goroutine, w)
		for {
			m, err := e.next(ctx, w)
			if err != nil || w.retired {
				return
			}
			if e.acknowledgesFirst(m) {
				e.acknowledge(m)
			}
			more := yield(m)
			e.acknowledge(m)
			if !more {
				return
			}
		}
	}
}

// acknowledgesFirst reports whether m is acknowledged before it is handled. No application takes that for success: the
// sender of a request waits for the response, and layers and nodes confirm their own work.
func (e *Endpoint) acknowledgesFirst(m *Message) bool {
	o := &e.runtime.options
	return o.Store == "" && !e.lateAcks && (m.WantsReply() || e.internal || o.Internal.Node != nil)
}

// Receive returns the next message. It fails when ctx ends or the endpoint is closed. With Options.Store, the call
// acknowledges the previous message; Message.Taken does so earlier.
func (e *Endpoint) Receive(ctx context.Context) (*Message, error) {
	e.acknowledgePrevious()
	e.receiver.called(&e.runtime.workers)
	m, err := e.next(ctx, &e.receiver.worker)
	if err != nil {
		return nil, err
	}
	if e.runtime.options.Store == "" {
		e.acknowledge(m)
	} else {
		e.unacknowledged.Store(m)
	}
	return m, nil
}

// next waits for the worker's next message. There is none for a worker that has retired.
func (e *Endpoint) next(ctx context.Context, w *worker) (*Message, error) {
	for {
		select {
		case <-e.closed:
			return nil, e.closedError()
		case <-ctx.Done():
			e.mailbox.wake() // this worker may have taken the wake-up token, which another one needs
			return nil, contextError(ctx)
		default:
		}
		m := e.mailbox.pop(w)
		if m != nil || w.retired {
			return m, nil
		}
		// Run the loop for the deferred acknowledgement. Yielding first lets it share a step with messages from
		// goroutines that the listener woke. Yielding also wakes a thread, so skip it if a reply has already flushed
		// the inbox.
		if inbox := e.runtime.inbox; !inbox.empty() {
			runtime.Gosched()
			if inbox.claim() {
				e.runtime.loop.runHere()
			}
		}
		select {
		case <-e.mailbox.ready:
		case <-e.closed:
		case <-ctx.Done():
		}
	}
}

// Receive returns the next message to the runtime's own address.
func (r *Runtime) Receive(ctx context.Context) (*Message, error) { return r.own.Receive(ctx) }

// Messages yields the messages to the runtime's own address.
func (r *Runtime) Messages(ctx context.Context) iter.Seq[*Message] { return r.own.Messages(ctx) }

// Listen passes the messages to the runtime's own address to listener, with Options.Concurrency.
func (r *Runtime) Listen(listener Listener) { r.own.listen(listener, r.options.Concurrency, bySender) }

// ListenWith is Listen with options.
func (r *Runtime) ListenWith(listener Listener, o ListenOptions) error {
	return r.own.ListenWith(listener, o)
}
