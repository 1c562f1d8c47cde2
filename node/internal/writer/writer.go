package writer

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	batchSize     = 64 << 10  // approximate size of one write; the write timeout applies to each
	maxKeptBuffer = 256 << 10 // largest encoding buffer that is kept for reuse

	// runTime is how long the goroutine stays for more items. An idle connection then has no stack and no buffers.
	runTime = 2 * time.Second

	// lingerTimeout is how long a graceful close waits for the client to close its side.
	lingerTimeout = 500 * time.Millisecond
)

// A Writer writes items to one connection, in order and in batches. Create one with New.
type Writer[T any] struct {
	conn      net.Conn
	timeout   time.Duration // timeout of each write
	maxQueued int           // queue length at which Wait blocks
	encode    func(b []byte, item T) []byte
	written   func(items []T)
	gate      func(items []T) error // may be nil
	failed    func(error)           // may be nil

	framed Framed // nil: the connection is a byte stream
	ends   []int  // end offset of each item in the current batch
	body   []byte // a large body that Append did not copy
	bodyAt int    // offset of body in the encoded batch

	reserved int // bytes that ReserveHeaders reserved for the current batch
	account  *budget.Account

	mu      sync.Mutex
	room    sync.Cond // signalled when waiting is emptied or ended is set
	waiting []T       // the queue
	ended   bool
	running bool // the goroutine exists, or has closed the connection
	left    []T  // items that were dequeued when a write or the gate failed; set by run without mu
	late    []T  // items passed to Put after the end
	wake    chan struct{}
	done    chan struct{}
}

// Framed is a message-oriented connection, such as a WebSocket.
type Framed interface {
	// WriteEach writes the items in b. ends holds the end offset of each item. It fails if the client makes no progress
	// within limit.
	WriteEach(b []byte, ends []int, limit time.Duration) error
}

// Gathering is a Framed connection that can write one message from several slices.
type Gathering interface {
	WriteMessage(parts [][]byte, limit time.Duration) error
}

// New returns a Writer for conn. The connection is closed if a write takes longer than limit.
// Wait blocks while at least maxQueued items are queued. encode appends an item's encoding to b, and written is called
// with the items that have been written to conn. Both run on the Writer's goroutine, and written must not retain its
// slice.
func New[T any](
	conn net.Conn, limit time.Duration, maxQueued int, encode func(b []byte, item T) []byte, written func(items []T),
) *Writer[T] {
	w := &Writer[T]{
		conn: conn, timeout: limit, maxQueued: maxQueued, encode: encode, written: written,
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	w.room.L = &w.mu
	w.framed, _ = conn.(Framed)
	return w
}

// Gate sets a function that can delay items before they are encoded, for example until a durable broker has stored what
// they confirm. If it returns an error, the connection is closed. Call Gate before the first Put.
func (w *Writer[T]) Gate(wait func(items []T) error) { w.gate = wait }

// OnError sets a function that gets the error of a failed write. Call OnError before the first Put.
func (w *Writer[T]) OnError(failed func(error)) { w.failed = failed }

// Put queues an item and never blocks. If the Writer has ended, the item is not written, and Left returns it.
func (w *Writer[T]) Put(item T) {
	w.mu.Lock()
	if w.ended {
		w.late = append(w.late, item)
		w.mu.Unlock()
		return
	}
	w.waiting = append(w.waiting, item)
	first := len(w.waiting) == 1
	w.ensureRunning()
	w.mu.Unlock()
	if first {
		w.signal()
	}
}

// Append adds a message body to b. Only encode may call it, once per item. A large body is written without a copy, so
// that a thousand slow subscribers do not hold a thousand copies.
func (w *Writer[T]) Append(b, body []byte) []byte {
	if _, gathers := w.conn.(Gathering); len(body) <= batchSize || w.framed != nil && !gathers {
		return append(b, body...)
	}
	w.body = body
	w.bodyAt = len(b)
	return b
}

// ReserveHeaders reserves budget for encoding unusually large headers, of which each subscriber needs its own copy.
// The budget is released after the batch is written. Only encode may call it.
func (w *Writer[T]) ReserveHeaders(account *budget.Account, m *broker.Message) error {
	size := 0
	for _, h := range m.Headers {
		size += len(h.Key) + len(h.Value)
	}
	if size <= batchSize {
		return nil
	}
	size *= 4 // encoders escape, and use intermediate buffers
	err := account.Reserve(size)
	if err == nil {
		w.account = account
		w.reserved += size
	}
	return err
}

// ensureRunning starts the Writer's goroutine if there is none. The caller holds mu.
func (w *Writer[T]) ensureRunning() {
	if !w.running {
		w.running = true
		go w.run()
	}
}

// signal wakes the Writer's goroutine.
func (w *Writer[T]) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Wait blocks until the queue is shorter than the maximum given to New, or the Writer has ended. A connection's reader
// calls it for backpressure, so that a client that does not read cannot send more requests.
func (w *Writer[T]) Wait() {
	w.mu.Lock()
	for len(w.waiting) >= w.maxQueued && !w.ended {
		w.room.Wait()
	}
	w.mu.Unlock()
}

// End queues the last items, and makes the Writer close the connection once the queue is written. It does not block. If
// the Writer has already ended, last is discarded.
func (w *Writer[T]) End(last ...T) {
	w.end(last...)
	w.signal()
}

// Close calls End and waits until the Writer has stopped writing. The connection is closed in the background.
func (w *Writer[T]) Close() {
	w.End()
	<-w.done
}

// Left returns the items that were not written, or may have been written only in part. Call it after Close, when no
// more calls of Put can occur.
func (w *Writer[T]) Left() []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Concat(w.left, w.waiting, w.late)
}

// Done returns a channel that is closed when the Writer has stopped writing.
func (w *Writer[T]) Done() <-chan struct{} { return w.done }

func (w *Writer[T]) end(last ...T) {
	w.mu.Lock()
	if !w.ended {
		w.waiting = append(w.waiting, last...)
	}
	w.ended = true
	w.ensureRunning()
	w.room.Broadcast()
	w.mu.Unlock()
}

// run is the Writer's goroutine. It closes the connection when the Writer ends or a write fails.
func (w *Writer[T]) run() {
	idle := w.writeBatches()
	if idle {
		return
	}
	close(w.done)
	if w.left != nil {
		w.conn.Close()
	} else {
		closeGracefully(w.conn)
	}
}

// writeBatches returns when the Writer ends or a write fails, or as idle when the queue is empty after runTime.
func (w *Writer[T]) writeBatches() (idle bool) {
	var expired atomic.Bool
	timer := time.AfterFunc(runTime, func() {
		expired.Store(true)
		w.signal()
	})
	defer timer.Stop()
	var items, spare []T
	var out []byte
	for ; ; <-w.wake {
		for {
			w.mu.Lock()
			items = w.waiting
			w.waiting = spare[:0]
			ended := w.ended
			if len(items) == 0 && !ended && expired.Load() {
				w.waiting = nil
				w.ends = nil
				w.running = false
				w.mu.Unlock()
				return true
			}
			w.room.Broadcast()
			w.mu.Unlock()
			if len(items) == 0 {
				if ended {
					return false
				}
				spare = items
				break
			}
			if w.gate != nil && w.gate(items) != nil {
				w.left = items
				w.end()
				return false
			}
			for rest := items; len(rest) > 0; {
				n := 0
				w.ends = w.ends[:0]
				for out = out[:0]; n < len(rest) && len(out) < batchSize && w.body == nil; n++ {
					out = w.encode(out, rest[n])
					w.ends = append(w.ends, len(out))
				}
				ok := w.flush(out)
				if w.reserved > 0 {
					w.account.Release(w.reserved)
					out = nil
					w.reserved = 0
				}
				if !ok {
					w.left = rest
					w.end()
					return false
				}
				w.written(rest[:n])
				rest = rest[n:]
			}
			clear(items)
			spare = items
			if cap(out) > maxKeptBuffer {
				out = nil
			}
		}
	}
}

// closeGracefully half-closes a connection, and discards input for up to lingerTimeout. Closing with unread input
// would send a TCP reset, and the client could lose the last data written.
func closeGracefully(conn net.Conn) {
	defer conn.Close()
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	if err := half.CloseWrite(); err == nil {
		late := time.AfterFunc(lingerTimeout, func() { conn.Close() })
		defer late.Stop()
		_, _ = io.Copy(io.Discard, conn) // until the client closes or the timer fires
	}
}

// flush writes a batch. Only its last item can have a body that was not copied.
func (w *Writer[T]) flush(b []byte) bool {
	body := w.body
	w.body = nil
	if body == nil {
		return w.write(b)
	}
	if w.framed == nil {
		return w.write(b[:w.bodyAt]) && w.write(body) && w.write(b[w.bodyAt:])
	}
	start := 0
	w.ends = w.ends[:len(w.ends)-1]
	if len(w.ends) > 0 {
		start = w.ends[len(w.ends)-1]
	}
	parts := [][]byte{b[start:w.bodyAt], body, b[w.bodyAt:]}
	return w.write(b[:start]) && w.succeeded(w.conn.(Gathering).WriteMessage(parts, w.timeout))
}

func (w *Writer[T]) write(b []byte) bool {
	if w.framed != nil {
		return len(b) == 0 || w.succeeded(w.framed.WriteEach(b, w.ends, w.timeout))
	}
	return w.succeeded(netwrite.InParts(w.conn, b, w.timeout))
}

func (w *Writer[T]) succeeded(err error) bool {
	if err != nil && w.failed != nil {
		w.failed(err)
	}
	return err == nil
}
