package stubs

import (
	"context"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/pacing"
)

// maxQueued is the hard limit of a send queue, in bytes. Senders that respect Blocked stay far below it.
const maxQueued = 16 << 20

// A "lone" message has at most maxLone bytes and comes more than lonePause after the previous message. The sending
// goroutine writes it directly, which saves waking the writer goroutine.
const (
	maxLone   = 4 << 10
	lonePause = 20 * time.Microsecond
)

// item is one WebSocket message that waits to be written.
type item struct {
	kind websocket.MessageType
	data *[]byte // borrowed from buffers
}

// queue is the send queue of one socket, drained by one writer goroutine. It is blocked while it is long, or while the
// bytes in flight fill the meter's limit. It reports Blocked and Writable under its lock, because a Writable that
// overtook the preceding Blocked would leave the sender waiting forever.
type queue struct {
	sink func(Event)

	mu      sync.Mutex
	wake    sync.Cond
	items   []item
	bytes   int // size of items, plus the unwritten part of the writer's batch
	levels  Marks
	meter   pacing.Meter
	blocked bool    // Blocked was reported, and Writable not yet
	closing bool    // the writer exits once the queue is empty
	dead    bool    // the writer exits without writing the rest
	idle    *Socket // set while the writer waits for work
	corked  bool    // the writer must flush the rest of a lone message
	lastPut time.Time
}

func newQueue(sink func(Event)) *queue {
	q := &queue{sink: sink}
	q.wake.L = &q.mu
	return q
}

// maxPooled is the size of the largest message whose buffer returns to the pool.
const maxPooled = 64 << 10

// buffers hold messages between put and write.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// put copies the concatenation of pieces and sends it as one message. It never waits for the network.
func (q *queue) put(kind websocket.MessageType, pieces ...[]byte) error {
	size := 0
	for _, p := range pieces {
		size += len(p)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dead || q.closing {
		return ErrNotLive
	}
	if q.bytes+size > maxQueued {
		return ErrFull
	}
	data := buffers.Get().(*[]byte)
	*data = (*data)[:0]
	for _, p := range pieces {
		*data = append(*data, p...)
	}
	lone := size <= maxLone && time.Since(q.lastPut) > lonePause
	written := false
	if lone {
		written = q.writeLone(kind, *data)
	}
	q.lastPut = time.Now()
	if written {
		buffers.Put(data)
		q.levels.Moved(q.lastPut, size)
	} else {
		q.add(kind, data)
	}
	q.meter.Sent(q.lastPut, size)
	q.regulate(q.lastPut)
	return nil
}

// add passes a message to the writer. The caller holds q.mu.
func (q *queue) add(kind websocket.MessageType, data *[]byte) {
	q.items = append(q.items, item{kind, data})
	q.bytes += len(*data)
	q.wake.Signal()
}

// regulate sends the marks that are due, and reports Blocked or Writable. The caller holds q.mu.
func (q *queue) regulate(now time.Time) {
	if q.meter.MarkDue() {
		q.mark(now)
	}
	switch {
	case !q.blocked && (q.meter.Full() || q.bytes > q.levels.High(now)):
		q.blocked = true
		q.sink(Blocked{})
	case q.blocked && !q.meter.Full() && q.bytes <= q.levels.Low(now):
		q.blocked = false
		q.sink(Writable{})
	}
}

func (q *queue) mark(now time.Time) {
	envelope := pacing.AppendMark(nil, q.meter.Mark(now))
	q.add(websocket.MessageBinary, &envelope)
}

// startMeter begins to limit the bytes in flight. The node must echo marks.
func (q *queue) startMeter() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.meter.Enforce()
	q.mark(time.Now())
}

// echoed handles the node's echo of a mark.
func (q *queue) echoed(id uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dead || q.closing {
		return
	}
	now := time.Now()
	q.meter.Echoed(now, id)
	q.regulate(now)
}

// answer echoes a mark of the node.
func (q *queue) answer(payload []byte) {
	err := q.put(websocket.MessageBinary, []byte{pacing.EchoKind}, payload)
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil && q.meter.Unwatched(time.Now()) { // after an error, a later echo also confirms this mark
		q.mark(time.Now())
	}
}

func (q *queue) heard() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.meter.AwaitsEcho() {
		q.meter.Heard(time.Now())
	}
}

func (q *queue) progress() pacing.Progress {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.meter.Progress()
}

// writeLone writes a message without blocking if nothing is queued ahead of it, and reports whether it did. The caller
// holds q.mu.
func (q *queue) writeLone(kind websocket.MessageType, data []byte) bool {
	s := q.idle
	if s == nil || len(q.items) > 0 || q.corked {
		return false
	}
	if !s.wire.out.TryCork() {
		return false
	}
	if s.conn.Write(context.Background(), kind, data) != nil {
		return false // the writer will get the same error and end the link
	}
	q.corked = !s.wire.out.TryUncork()
	if q.corked {
		q.wake.Signal()
	}
	return true
}

// finish rejects further messages, and makes the writer exit once the queue is empty.
func (q *queue) finish() {
	q.mu.Lock()
	q.closing = true
	q.wake.Signal()
	q.mu.Unlock()
}

// kill discards the queued messages and makes the writer exit.
func (q *queue) kill() {
	q.mu.Lock()
	q.dead = true
	q.items = nil
	q.bytes = 0
	q.wake.Signal()
	q.mu.Unlock()
}

// run is the writer goroutine. It returns after finish or kill, or when a write fails.
func (q *queue) run(s *Socket) error {
	var spare []item
	for {
		batch, ok := q.take(s, spare)
		if !ok {
			return nil
		}
		// Corking the batch lets many small messages share one system call.
		s.wire.out.Cork()
		size := 0
		for _, it := range batch {
			if size > 0 {
				q.wrote(size)
			}
			size = len(*it.data)
			if err := s.conn.Write(context.Background(), it.kind, *it.data); err != nil {
				return err
			}
			if size <= maxPooled {
				buffers.Put(it.data)
			}
		}
		if err := s.wire.out.Uncork(); err != nil {
			return err
		}
		q.wrote(size)
		spare = batch
	}
}

// take waits for work and returns all queued messages. The queue reuses spare for the next batch. ok is false when the
// writer should exit.
func (q *queue) take(s *Socket, spare []item) (batch []item, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.idle = s
	for !q.dead && !q.closing && !q.corked && len(q.items) == 0 {
		q.wake.Wait()
	}
	q.idle = nil
	if q.dead || len(q.items) == 0 && !q.corked {
		return nil, false
	}
	batch = q.items
	q.corked = false
	clear(spare)
	q.items = spare[:0]
	return batch, true
}

// wrote records that n bytes were written, and reports Writable at the low-water mark.
func (q *queue) wrote(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dead {
		return
	}
	now := time.Now()
	q.bytes -= n
	q.levels.Moved(now, n)
	if q.blocked {
		q.regulate(now)
	}
}
