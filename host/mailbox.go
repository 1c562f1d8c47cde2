package host

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// mailbox holds the messages of one endpoint until a worker takes them.
type mailbox struct {
	ready   chan struct{} // holds a token when a worker should look for a message
	senders *senderFilter // the runtime's

	mu      sync.Mutex // guards the fields below, and each worker's message
	queue   []*Message
	popped  int // how many messages at the front of queue were already taken
	workers []*worker
	busy    int    // how many workers have a message
	begun   uint64 // how many messages workers have taken
	open    openRequests

	answers    map[*call]struct{}    // see watchAnswer
	holdUp     *layer.HoldUpMonitor  // nil at the endpoints of layers and nodes
	paused     map[string][]*Message // by paused sender, the messages that were passed over
	withheld   map[string]bool       // see withhold: the senders that are paused only for that; nil otherwise
	passedOver int                   // messages in paused
	unparking  []chan struct{}       // the parked workers that wait for a turn
	lastTurn   time.Time             // when a parked worker last went on
	neverParks bool                  // see maxUnparkWait

	// With concurrency, only one message per key is in queue or being handled. The others wait in behind, which has an
	// entry, possibly empty, for each such key.
	key    func(*Message) string // nil without concurrency; messages with the empty key are unordered
	behind map[string][]*Message
	count  int // messages in queue, behind and paused
}

// orderBy makes messages with the same key run one at a time, however many workers there are.
func (mb *mailbox) orderBy(key func(*Message) string) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if mb.key != nil {
		return
	}
	var queued []*Message
	for from, passed := range mb.paused {
		queued = append(queued, passed...)
		mb.paused[from] = nil
	}
	queued = append(queued, mb.queue[mb.popped:]...)
	mb.passedOver = 0
	mb.key = key
	mb.behind = map[string][]*Message{}
	mb.queue = nil
	mb.popped = 0
	for _, w := range mb.workers {
		if w.message != nil {
			w.message.key = key(w.message)
			mb.behind[w.message.key] = nil
		}
	}
	mb.sort(queued)
}

func (mb *mailbox) push(messages []*Message) {
	mb.mu.Lock()
	mb.count += len(messages)
	if mb.key == nil {
		mb.enqueue(messages...)
	} else {
		mb.sort(messages)
	}
	mb.noteBacklog()
	mb.mu.Unlock()
	mb.wake()
}

// sort puts each message in the queue, or in behind if an earlier message with its key is unfinished. The caller holds
// mu.
func (mb *mailbox) sort(messages []*Message) {
	for _, m := range messages {
		m.key = mb.key(m)
		if others, busy := mb.behind[m.key]; busy {
			mb.behind[m.key] = append(others, m)
			continue
		}
		if m.key != "" {
			mb.behind[m.key] = nil
		}
		mb.enqueue(m)
	}
}

// enqueue appends to the queue, reusing the space of popped messages. The caller holds mu.
func (mb *mailbox) enqueue(messages ...*Message) {
	if mb.popped > len(mb.queue)/4 && len(mb.queue)+len(messages) > cap(mb.queue) {
		mb.queue = slices.Delete(mb.queue, 0, mb.popped)
		mb.popped = 0
	}
	mb.queue = append(mb.queue, messages...)
}

func (mb *mailbox) length() int {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	return mb.count
}

func (mb *mailbox) wake() {
	select {
	case mb.ready <- struct{}{}:
	default:
	}
}

// pop finishes the worker's current message and gives it the next one, or nil. It retires a listener's worker whose
// turn a parked one needs.
func (mb *mailbox) pop(w *worker) *Message {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	mb.finish(w)
	if w.replace != nil {
		w.retired = mb.handOverTurn()
		if w.retired {
			return nil
		}
	}
	w.message = mb.takeUnpaused()
	if w.message == nil {
		return nil
	}
	mb.count--
	mb.busy++
	mb.begun++
	w.began = mb.begun
	w.sender = mb.senders.add(w.message.From)
	mb.noteBacklog()
	if mb.popped == len(mb.queue) {
		mb.queue = mb.queue[:0]
		mb.popped = 0
	} else {
		mb.wake()
	}
	return w.message
}

// finish ends the worker's current message. The next message with the same key goes to the end of the queue, so that
// keys take turns. The caller holds mu.
func (mb *mailbox) finish(w *worker) {
	m := w.message
	w.message = nil
	if m == nil {
		return
	}
	mb.busy--
	mb.open.add(m)
	w.sender.Add(-1)
	if m.key == "" {
		return
	}
	if others := mb.behind[m.key]; len(others) > 0 {
		mb.enqueue(others[0])
		others[0] = nil
		mb.behind[m.key] = others[1:]
	} else {
		delete(mb.behind, m.key)
	}
}

func (mb *mailbox) join(w *worker) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	mb.workers = append(mb.workers, w)
}

func (mb *mailbox) leave(w *worker) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	mb.finish(w)
	mb.workers = slices.DeleteFunc(mb.workers, func(other *worker) bool { return other == w })
	mb.wake()
}

// running returns the messages that listeners and loops over Messages are handling.
func (mb *mailbox) running() (messages []*Message) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	for _, w := range mb.workers {
		if w.message != nil && !w.manual {
			messages = append(messages, w.message)
		}
	}
	return messages
}

// waiting yields all messages that no worker has taken. The caller holds mu.
func (mb *mailbox) waiting(yield func(*Message) bool) {
	for _, passed := range mb.paused {
		for _, m := range passed {
			if !yield(m) {
				return
			}
		}
	}
	for _, m := range mb.queue[mb.popped:] {
		if !yield(m) {
			return
		}
	}
	for _, others := range mb.behind {
		for _, m := range others {
			if !yield(m) {
				return
			}
		}
	}
}

// drain removes and returns all waiting messages.
func (mb *mailbox) drain() []*Message {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	all := slices.Collect(mb.waiting)
	mb.queue = nil
	mb.popped = 0
	mb.count = 0
	mb.passedOver = 0
	clear(mb.paused)
	clear(mb.behind)
	for _, w := range mb.workers {
		if w.message != nil && w.message.key != "" {
			mb.behind[w.message.key] = nil
		}
	}
	return all
}

// state returns the message that w is handling, and whether other messages are waiting.
func (mb *mailbox) state(w *worker) (current *Message, backlog bool) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	return w.message, mb.count > mb.passedOver
}

// blockage describes which running listener calls keep a message from being acknowledged or answered.
type blockage struct {
	by     []*Message // the messages that those calls are handling
	queued bool       // the blocked message's own listener call has not started
	sure   bool       // the blocked message certainly waits for the only message in by
}

// blockageOf returns the blockage of the request with the given ID from a sender. If request is 0, it looks for any
// message from that sender that is not a request.
func (mb *mailbox) blockageOf(from string, request uint64) blockage {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	matches := func(m *Message) bool { return m.From == from && m.requestID() == request }
	var found *Message
	for m := range mb.waiting {
		if m.From == from {
			found = m
			if matches(m) {
				break
			}
		}
	}
	exact := found != nil && matches(found)
	var running []*Message
	for _, w := range mb.workers {
		m := w.message
		if m == nil {
			continue
		}
		if !exact && matches(m) && m.senderWaits() {
			return blockage{by: []*Message{m}, sure: true}
		}
		running = append(running, m)
	}
	if found == nil {
		return blockage{}
	}
	// Without an exact match the message may still be at its sender, behind a full window.
	if i := slices.IndexFunc(running, func(m *Message) bool { return m.key != "" && m.key == found.key }); i >= 0 {
		return blockage{by: running[i : i+1], queued: true, sure: exact}
	}
	if len(running) < len(mb.workers) {
		return blockage{} // an idle worker is about to take the message
	}
	return blockage{by: running, queued: true, sure: exact && len(running) == 1}
}
