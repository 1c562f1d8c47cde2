package host

import (
	"slices"
	"sync"
)

// mailbox holds the messages of one endpoint until a worker takes them.
type mailbox struct {
	ready chan struct{} // holds a token when a worker should look for a message

	mu      sync.Mutex // guards the fields below, and each worker's message
	queue   []*Message
	popped  int // how many messages at the front of queue were already taken
	workers []*worker

	// With concurrency, only one message per key is in queue or being handled. The others wait in behind, which has an
	// entry, possibly empty, for each such key.
	key    func(*Message) string // nil without concurrency; messages with the empty key are unordered
	behind map[string][]*Message
	count  int // messages in queue and behind
}

// orderBy makes messages with the same key run one at a time, however many workers there are.
func (b *mailbox) orderBy(key func(*Message) string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.key != nil {
		return
	}
	queued := b.queue[b.popped:]
	b.key = key
	b.behind = map[string][]*Message{}
	b.queue = nil
	b.popped = 0
	b.sort(queued)
}

func (b *mailbox) push(messages []*Message) {
	b.mu.Lock()
	b.count += len(messages)
	if b.key == nil {
		b.enqueue(messages...)
	} else {
		b.sort(messages)
	}
	b.mu.Unlock()
	b.wake()
}

// sort puts each message in the queue, or in behind if an earlier message with its key is unfinished. The caller holds
// mu.
func (b *mailbox) sort(messages []*Message) {
	for _, m := range messages {
		m.key = b.key(m)
		if others, busy := b.behind[m.key]; busy {
			b.behind[m.key] = append(others, m)
			continue
		}
		if m.key != "" {
			b.behind[m.key] = nil
		}
		b.enqueue(m)
	}
}

// enqueue appends to the queue, reusing the space of popped messages. The caller holds mu.
func (b *mailbox) enqueue(messages ...*Message) {
	if b.popped > len(b.queue)/4 && len(b.queue)+len(messages) > cap(b.queue) {
		b.queue = slices.Delete(b.queue, 0, b.popped)
		b.popped = 0
	}
	b.queue = append(b.queue, messages...)
}

func (b *mailbox) wake() {
	select {
	case b.ready <- struct{}{}:
	default:
	}
}

// pop finishes the worker's current message and gives it the next one, or nil.
func (b *mailbox) pop(w *worker) *Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(w)
	if b.popped == len(b.queue) {
		return nil
	}
	w.message = b.queue[b.popped]
	b.queue[b.popped] = nil
	b.count--
	b.popped++
	if b.popped == len(b.queue) {
		b.queue = b.queue[:0]
		b.popped = 0
	} else {
		b.wake()
	}
	return w.message
}

// finish ends the worker's current message. The next message with the same key goes to the end of the queue, so that
// keys take turns. The caller holds mu.
func (b *mailbox) finish(w *worker) {
	m := w.message
	w.message = nil
	if m == nil || m.key == "" {
		return
	}
	if others := b.behind[m.key]; len(others) > 0 {
		b.enqueue(others[0])
		others[0] = nil
		b.behind[m.key] = others[1:]
	} else {
		delete(b.behind, m.key)
	}
}

func (b *mailbox) join(w *worker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.workers = append(b.workers, w)
}

func (b *mailbox) leave(w *worker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(w)
	b.workers = slices.DeleteFunc(b.workers, func(other *worker) bool { return other == w })
	b.wake()
}

// waiting yields all messages that no worker has taken. The caller holds mu.
func (b *mailbox) waiting(yield func(*Message) bool) {
	for _, m := range b.queue[b.popped:] {
		if !yield(m) {
			return
		}
	}
	for _, others := range b.behind {
		for _, m := range others {
			if !yield(m) {
				return
			}
		}
	}
}

// drain removes and returns all waiting messages.
func (b *mailbox) drain() []*Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := slices.Collect(b.waiting)
	b.queue = nil
	b.popped = 0
	b.count = 0
	clear(b.behind)
	for _, w := range b.workers {
		if w.message != nil && w.message.key != "" {
			b.behind[w.message.key] = nil
		}
	}
	return all
}

// state returns the message that w is handling, and whether other messages are waiting.
func (b *mailbox) state(w *worker) (current *Message, backlog bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return w.message, b.count > 0
}

// blockage describes which running listener calls keep a message from being acknowledged or answered.
type blockage struct {
	by     []*Message // the messages that those calls are handling
	queued bool       // the blocked message's own listener call has not started
	sure   bool       // the blocked message certainly waits for the only message in by
}

// blockageOf returns the blockage of the request with the given ID from a sender. If request is 0, it looks for any
// message from that sender that is not a request.
func (b *mailbox) blockageOf(from string, request uint64) blockage {
	b.mu.Lock()
	defer b.mu.Unlock()
	matches := func(m *Message) bool { return m.From == from && m.requestID() == request }
	var found *Message
	for m := range b.waiting {
		if m.From == from {
			found = m
			if matches(m) {
				break
			}
		}
	}
	exact := found != nil && matches(found)
	var running []*Message
	for _, w := range b.workers {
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
	if len(running) < len(b.workers) {
		return blockage{} // an idle worker is about to take the message
	}
	return blockage{by: running, queued: true, sure: exact && len(running) == 1}
}
