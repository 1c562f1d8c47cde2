package node

import (
	"encoding/binary"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A sendBuffer queues the outgoing messages of one client, in order. Senders never wait for the client: a single writer
// takes all queued messages as one batch. The messages are length-prefixed records in one pooled buffer, so queueing a
// frame costs a copy and no allocation.
type sendBuffer struct {
	// size is the number of bytes that are queued or being written.
	size   atomic.Int64
	writer func() // run as a goroutine when data is queued, and calls take until it is empty; nil: the owner calls take
	budget *budget.Budget

	mu                sync.Mutex
	frameLimit, limit int
	growth            limitGrowth
	essential         bool    // the buffer is charged to the budget even beyond the limit
	waiting           *buffer // the queued records
	lastBatch         int     // size of the previous batch, as an estimate for the next
	writing           bool    // a writer is running, or a sender has claimed that role
	ended             bool
	senders           senderHandles
}

// A queueResult is the result of adding a message to a send buffer.
type queueResult uint8

const (
	taken      queueResult = iota // the message was queued
	full                          // the buffer is at its size limit
	overBudget                    // the memory budget refused
	ended                         // the buffer accepts no more messages
)

const (
	recordHead         = 4              // size of a record's length prefix
	binaryMark         = 1 << 31        // set in the length prefix of a binary message
	maxFraming         = recordHead + 8 // overhead of a FORWARD, NAME or NOTICE: kind, handle, and length or reason
	serviceQueueFactor = 8              // all clients share the send buffer to the node's own runtime
)

func newSendBuffer(l *Limits, memory *budget.Budget, writer func()) *sendBuffer {
	growth := limitGrowth{enabled: l.growFrameQueue}
	return &sendBuffer{writer: writer, budget: memory, frameLimit: l.FrameQueue, limit: l.Queue, growth: growth}
}

func (b *sendBuffer) empty() bool     { return b.size.Load() == 0 }
func (b *sendBuffer) wrote(bytes int) { b.size.Add(-int64(bytes)) }

// makeEssential raises the limits and stops the budget from refusing this buffer. It is for the node's own runtime,
// because the acknowledgements that free memory reach that runtime through this buffer.
func (b *sendBuffer) makeEssential(l *Limits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.essential = true
	b.frameLimit = serviceQueueFactor * l.FrameQueue
	b.limit = serviceQueueFactor * l.Queue
}

// text queues a text message.
func (b *sendBuffer) text(message []byte) queueResult { return b.textFirst(message, func() {}) }

// textFirst calls let and queues a text message under one lock. If let makes the client reachable, the message precedes
// everything that other clients send, and the client is reachable by the time it receives the message.
func (b *sendBuffer) textFirst(message []byte, let func()) queueResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	let()
	result := b.reserve(len(message), b.limit)
	if result == taken {
		b.beginRecord(len(message), 0)
		b.waiting.bytes = append(b.waiting.bytes, message...)
	}
	return result
}

// frame queues a FORWARD of session frame f. If the client does not know the sender's handle or user yet, a NAME or a
// peerUser update is queued first.
func (b *sendBuffer) frame(from *route, user string, f []byte) queueResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	source, known := b.senders.known[from]
	bytes := len(f)
	if !known {
		bytes += maxFraming + len(from.url.String())
	}
	if source.user != user {
		bytes += recordHead + len(peerUser(frame.MaxHandle, from, user))
	}
	result := b.reserve(bytes, b.frameLimit)
	if result != taken {
		return result
	}
	w := b.waiting
	if !known {
		source.handle = b.senders.define(from)
		url := from.url.String()
		b.beginRecord(1+varintSize(source.handle)+varintSize(uint64(len(url)))+len(url), binaryMark)
		w.bytes = frame.AppendName(w.bytes, source.handle, url)
	}
	if source.user != user {
		source.user = user
		b.senders.known[from] = source
		text := peerUser(source.handle, from, user)
		b.beginRecord(len(text), 0)
		w.bytes = append(w.bytes, text...)
	}
	b.beginRecord(1+varintSize(source.handle)+len(f), binaryMark)
	w.bytes = append(frame.AppendForward(w.bytes, source.handle), f...)
	return taken
}

// feed queues a FEED envelope.
func (b *sendBuffer) feed(envelope []byte) queueResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	result := b.reserve(len(envelope), b.frameLimit)
	if result == taken {
		b.beginRecord(len(envelope), binaryMark)
		b.waiting.bytes = append(b.waiting.bytes, envelope...)
	}
	return result
}

// notice queues a NOTICE about session frame f. Notices are best effort, and are dropped if there is no room.
func (b *sendBuffer) notice(handle uint64, reason byte, f []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reserve(frame.NoticeHead, b.frameLimit) != taken {
		return
	}
	b.beginRecord(1+varintSize(handle)+1+min(len(f), frame.NoticeHead), binaryMark)
	b.waiting.bytes = frame.AppendNotice(b.waiting.bytes, handle, reason, f)
}

// reserve makes room for a record of the given size, if the limit and the budget allow it. The limit does not apply to
// an empty send buffer. mu is held.
func (b *sendBuffer) reserve(bytes, limit int) queueResult {
	if b.ended {
		return ended
	}
	size := int(b.size.Load())
	if size > 0 && size+bytes > limit+b.growth.extra {
		return full
	}
	need := len(b.waiting.data()) + maxFraming + bytes
	fits := need <= cap(b.waiting.data())
	if !fits && b.lastBatch > need {
		fits = b.grow(b.lastBatch, size)
	}
	if !fits {
		fits = b.grow(need, size)
	}
	if fits {
		return taken
	}
	return overBudget
}

func (b *sendBuffer) grow(need, held int) bool {
	cost := bufferCost(bufferSize(need)) - bufferCost(cap(b.waiting.data()))
	if b.essential {
		b.budget.Charge(budget.Buffers, cost)
	} else if b.budget.Reserve(budget.Buffers, cost, held) != nil {
		return false
	}
	b.waiting = b.waiting.grow(need)
	return true
}

// beginRecord appends a record's length prefix and starts the writer. The caller appends the message. mu is held.
func (b *sendBuffer) beginRecord(bytes int, mark uint32) {
	b.startWriter()
	b.size.Add(int64(recordHead + bytes))
	b.waiting.bytes = binary.BigEndian.AppendUint32(b.waiting.bytes, uint32(bytes)|mark)
}

func (b *sendBuffer) startWriter() {
	if !b.writing && b.writer != nil {
		b.writing = true
		go b.writer()
	}
}

// claim makes the caller the writer if there is none, and reports whether it did. The caller must then either succeed
// with unclaim or run the writer function.
func (b *sendBuffer) claim() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	idle := !b.writing
	b.writing = true
	return idle
}

// unclaim gives up the writer's role. It reports false, and the caller remains the writer, if data is queued or the
// buffer has ended.
func (b *sendBuffer) unclaim() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil || b.ended {
		return false
	}
	b.takeWaiting()
	return true
}

// end makes the buffer refuse further messages. Queued messages are still written unless drop is set. end returns the
// number of text messages that it dropped.
func (b *sendBuffer) end(drop bool) (dropped int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	if drop {
		dropped = countText(b.waiting.data())
		releaseCharged(b.budget, b.waiting)
		b.waiting = nil
	}
	b.startWriter()
	return dropped
}

// take removes and returns all queued records. The caller passes the batch to releaseCharged after writing it. more is
// false if the buffer has ended. A nil batch with more set tells the writer to exit; the next message starts a new one.
func (b *sendBuffer) take() (batch *buffer, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.takeWaiting(), !b.ended
}

// takeAtMost is like take, but returns nil if more than limit bytes are queued. The caller always remains the writer.
func (b *sendBuffer) takeAtMost(limit int) *buffer {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil || len(b.waiting.bytes) > limit {
		return nil
	}
	return b.takeWaiting()
}

func (b *sendBuffer) takeWaiting() (batch *buffer) {
	batch = b.waiting
	b.waiting = nil
	b.growth.took(len(batch.data()), b.frameLimit)
	if batch != nil {
		b.lastBatch = len(batch.bytes)
	}
	b.writing = batch != nil || b.ended
	return batch
}

// countText counts the JSON messages in records. Frames do not count as dropped, because their sender resends them.
func countText(records []byte) (n int) {
	for len(records) > 0 {
		var kind websocket.MessageType
		kind, _, records = nextRecord(records)
		if kind == websocket.MessageText {
			n++
		}
	}
	return n
}

// nextRecord splits records into the first message and the remaining records.
func nextRecord(records []byte) (kind websocket.MessageType, message, rest []byte) {
	head := binary.BigEndian.Uint32(records)
	kind = websocket.MessageText
	if head&binaryMark != 0 {
		kind = websocket.MessageBinary
	}
	size := recordHead + int(head&^binaryMark)
	return kind, records[recordHead:size], records[size:]
}

func varintSize(v uint64) int {
	var b [8]byte
	return len(frame.AppendVarint(b[:0], v))
}

// senderHandles assigns the handles by which a client knows the senders of its frames. When all handles are in use, the
// oldest is reassigned.
type senderHandles struct {
	known  map[*route]source
	routes []*route // indexed by handle-1
	oldest int      // index of the next handle to reassign
}

// A source holds the handle and user that a client was last told for a sending runtime.
type source struct {
	handle uint64
	user   string
}

// define assigns a handle to a runtime.
func (s *senderHandles) define(of *route) (handle uint64) {
	if s.known == nil {
		s.known = map[*route]source{}
	}
	if len(s.routes) < frame.MaxHandle {
		s.routes = append(s.routes, of)
		handle = uint64(len(s.routes))
	} else {
		delete(s.known, s.routes[s.oldest])
		s.routes[s.oldest] = of
		handle = uint64(s.oldest + 1)
		s.oldest = (s.oldest + 1) % frame.MaxHandle
	}
	s.known[of] = source{handle: handle}
	return handle
}

// maxLimitGrowth caps limitGrowth.extra. It equals the largest session window.
const maxLimitGrowth = 16 << 20

// limitGrowth raises a send buffer's limits by half of what the client reads in a second. A sender on a fast link with
// high latency has megabytes in flight, and would have to resend all of them if one frame were refused.
type limitGrowth struct {
	enabled bool
	extra   int       // bytes added to the limits
	writing int       // size of the batch being written
	written int       // bytes written in the current interval of about a second
	since   time.Time // start of that interval
}

// took records that the writer has finished a batch and taken the next one, which may be empty.
func (g *limitGrowth) took(batch, baseLimit int) {
	if !g.enabled {
		return
	}
	if age := time.Since(g.since); age >= time.Second {
		g.extra = min(g.extra, max(int(float64(g.written/2)/age.Seconds()), batch-baseLimit))
		g.written = 0
		g.since = time.Now()
	}
	g.written = min(g.written+g.writing, 2*maxLimitGrowth)
	g.writing = batch
	g.extra = max(g.extra, g.written/2)
}

// peerUser returns the update that tells a client which user is behind one of its incoming handles.
func peerUser(handle uint64, peer *route, user string) []byte {
	body := strconv.AppendUint([]byte(`{"handle":`), handle, 10)
	body = message.AppendString(append(body, `,"peer":`...), peer.url.String())
	body = message.AppendString(append(body, `,"user":`...), user)
	e := message.Envelope{Type: message.Update, From: sessionURL, To: clientURL, Body: append(body, '}')}
	return e.Append(nil)
}
