package topics

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	batchSize = 128 << 10
	// window is how many bytes a mirror may have yet to apply. It confirms them in steps of a quarter.
	window = 2 << 20
	// maxWaiting is how many bytes may wait for the window, and at most an eighth of the budget. Beyond that the link
	// ends, and its subscribers continue from the histories.
	maxWaiting     = 64 << 20
	recordOverhead = 128
)

// An outbox sends an outlet's records in order, once the node has stored their messages. Only run blocks.
type outbox struct {
	owner *Owner
	link  uint64
	wake  chan struct{}

	mu        sync.Mutex
	waiting   []record
	bytes     int // of waiting, as charged to the budget
	unapplied int
	latest    *broker.Message // of the last record that waits
	closed    bool
}

// A record is its first fields, and the messages that follow them.
type record struct {
	fields   []byte
	messages []*broker.Message
	cost     int
}

func newOutbox(o *Owner, link uint64) *outbox {
	return &outbox{owner: o, link: link, wake: make(chan struct{}, 1)}
}

// addMessage adds a history's next message. One that matches several filters travels once.
func (o *outbox) addMessage(history uint64, m *broker.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if m == o.latest {
		o.add(record{fields: journal.Encoder{}.Uint(againRecord).Uint(history)})
	} else {
		fields := journal.Encoder{}.Uint(messageRecord).Uint(history)
		o.add(record{fields: fields, messages: []*broker.Message{m}, cost: nativewire.Size(m)})
	}
	if !o.closed {
		o.latest = m
	}
}

// addReply charges nothing for the messages, which the broker has anyway.
func (o *outbox) addReply(id uint64, r reply, messages []*broker.Message) {
	text, _ := json.Marshal(r) // it has only integers, booleans and bytes
	fields := journal.Encoder{}.Uint(replyRecord).Uint(id).Bytes(text).Uint(uint64(len(messages)))
	o.mu.Lock()
	defer o.mu.Unlock()
	o.add(record{fields: fields, messages: messages})
}

func (o *outbox) addRecord(fields []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.add(record{fields: fields})
}

// add needs mu.
func (o *outbox) add(r record) {
	o.latest = nil
	o.closed = o.closed || int64(o.bytes) > min(maxWaiting, o.owner.Budget.Limit()/8)
	nonblocking.Signal(o.wake)
	if o.closed {
		return
	}
	r.cost += recordOverhead + len(r.fields)
	o.waiting = append(o.waiting, r)
	o.bytes += r.cost
	o.owner.Budget.Charge(budget.Buffers, r.cost)
}

func (o *outbox) acknowledge(bytes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unapplied -= bytes
	nonblocking.Signal(o.wake)
}

func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	nonblocking.Signal(o.wake)
}

// run sends batches until the outbox is closed, the other node is gone or the journal has stopped.
func (o *outbox) run(gone <-chan struct{}, send func(batch []byte)) {
	defer o.discard()
	for {
		records, open := o.take()
		if !open {
			return
		}
		if len(records) == 0 {
			select {
			case <-o.wake:
				continue
			case <-gone:
				return
			}
		}
		if o.owner.Broker.Sync() != nil {
			return
		}
		o.sendAll(records, send)
	}
}

// take removes the records that the window has room for. The mirror forgets a message after its batch, so a message
// and its repeats stay together.
func (o *outbox) take() (records []record, open bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	count := 0
	room := window - o.unapplied
	for count < len(o.waiting) && (room > 0 || o.waiting[count].repeats()) {
		r := &o.waiting[count]
		room -= len(r.fields) + sizeOf(r.messages)
		o.bytes -= r.cost
		o.owner.Budget.Release(budget.Buffers, r.cost)
		count++
	}
	records = o.waiting[:count:count]
	o.waiting = o.waiting[count:]
	if len(o.waiting) == 0 {
		o.waiting = nil
		o.latest = nil
	}
	return records, !o.closed
}

func (r *record) repeats() bool { return r.fields[0] == againRecord }

func (o *outbox) sendAll(records []record, send func(batch []byte)) {
	defer clear(records)
	var batch journal.Encoder
	for i, r := range records {
		if len(batch) == 0 {
			batch = batch.Uint(o.link).Int(time.Now().UnixMilli())
		}
		batch = append(batch, r.fields...)
		for _, m := range r.messages {
			batch = appendMessage(batch, m)
		}
		if i == len(records)-1 || len(batch) >= batchSize && !records[i+1].repeats() {
			o.mu.Lock()
			o.unapplied += len(batch)
			o.mu.Unlock()
			send(batch)
			batch = batch[:0]
		}
	}
}

func (o *outbox) discard() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.owner.Budget.Release(budget.Buffers, o.bytes)
	o.bytes = 0
	o.waiting = nil
	o.latest = nil
}
