package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	maxAhead = 4 << 20 // half of that is read before consumers ask for it, a quarter at a time
	maxReads = 4       // at once in a broker; each needs buffers outside the budget
	// loadTimeout is how long consumers that hold much wait for room in the budget. After that they are taken to
	// acknowledge in batches, and get more, or they would wait for ever.
	loadTimeout = time.Second
	// maxLent is the memory that such consumers get in all. It is outside the budget, so it does not stop publishers.
	maxLent = 64 << 20
)

// A loader reads pages back for a queue's consumers, one load at a time. The queue's lock guards it.
type loader struct {
	q       *queue
	busy    bool
	turn    int         // among the pages that are wanted
	taken   int         // bytes delivered since it last looked ahead
	waiting *time.Timer // for room in the budget; nil if it does not wait
	overdue bool        // it has waited in vain, and nothing was settled since
}

func newLoader(q *queue) loader { return loader{q: q} }

func (l *loader) delivered(bytes int) { l.taken += bytes }

// A load is the reading of the first messages of a page.
type load struct {
	group    *heldGroup // whose list has the page; nil for the waiting list
	priority int
	number   uint64 // of the first
	ids      []uint64
	reserved charge
	messages map[uint64]*Message
	err      error
}

// fetch starts loading a page that consumers need or soon will. next is the one at which dispatch stopped, if any.
func (l *loader) fetch(next *Delivery) {
	if l.busy || l.q.broker.journal.Err() != nil {
		return
	}
	holder := l.wanted(next)
	if holder == nil {
		return
	}
	lent := !l.affordable()
	if lent && !(l.overdue && l.canLend() && slices.ContainsFunc(l.q.consumers.active(), (*consumer).keepsUp)) {
		l.awaitMemory()
		return
	}
	l.busy = true
	x := l.begin(holder, lent)
	go func() {
		x.messages, x.err = l.q.broker.reader.read(x.ids)
		l.q.mu.Lock()
		defer l.q.mu.Unlock()
		if l.busy = false; l.finish(x) == nil {
			l.taken = maxAhead
			l.q.dispatcher.dispatch()
		}
	}()
}

// wanted takes turns between the pages at which consumers wait, and the one that the window is about to reach.
func (l *loader) wanted(next *Delivery) *Delivery {
	q := l.q
	if ahead := min(q.pager.window(), maxAhead); next == nil && l.taken > ahead/8 {
		if l.taken = 0; len(q.consumers.active()) > len(q.consumers.selective()) && !q.broker.Budget.Above(tight) {
			next = l.firstPageWithin(ahead / 2)
		}
	}
	var all []*Delivery
	if next != nil {
		all = append(all, next)
	}
	for _, s := range q.consumers.selective() {
		if c := s.consumer; s.page != nil && c.credit > 0 && !c.standsBy() && !c.options.withdrawn() {
			all = append(all, s.page)
		}
	}
	for _, g := range q.backlog.groupsBehind() {
		if holder := g.wantedPage(); holder != nil {
			all = append(all, holder)
		}
	}
	if len(all) == 0 {
		return nil
	}
	l.turn++
	return all[l.turn%len(all)]
}

func (l *loader) firstPageWithin(bytes int) *Delivery {
	for set := l.q.backlog.ready().used; set != 0; set = set.rest() {
		for d := l.q.backlog.ready().level(set.highest()).first; d != nil; d = d.next {
			if d.page != nil {
				return d
			}
			if bytes -= d.charge.size; bytes < 0 {
				return nil
			}
		}
	}
	return nil
}

// affordable reports whether the budget allows consumers more messages in memory. One that holds nothing always gets
// a message, so a backlog can be consumed under any budget.
func (l *loader) affordable() bool {
	little := l.loadSize()
	holdsLittle := func(c *consumer) bool { return c.credit > 0 && c.activeBytes() <= little }
	failing := l.q.backlog.hasFailed() && l.q.backlog.resident() > l.q.pager.fullWindow() // what failed stays in memory
	return !l.q.broker.Budget.Above(tight) || !failing && slices.ContainsFunc(l.q.consumers.active(), holdsLittle)
}

func (l *loader) canLend() bool { return l.q.broker.lent.Load() < maxLent }

// keepsUp reports whether a consumer has read what it was given, and asks for more. A message that waits for an earlier
// one of its group does not count.
func (c *consumer) keepsUp() bool {
	last := c.held.last()
	return c.credit > 0 && (last == nil || last.WasSeen() || c.options.groupKey(last.Message) != "")
}

// awaitMemory has dispatch try again, because other queues may free memory without a settlement in this one.
func (l *loader) awaitMemory() {
	if l.waiting != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(loadTimeout, func() {
		l.q.mu.Lock()
		defer l.q.mu.Unlock()
		if l.waiting == timer {
			l.waiting, l.overdue = nil, true
			l.q.dispatcher.dispatch()
		}
	})
	l.waiting = timer
}

// settled reports whether the loader waited for the room that a settlement frees.
func (l *loader) settled() bool {
	waited := l.waiting != nil
	if l.overdue = false; waited {
		l.waiting.Stop()
		l.waiting = nil
	}
	return waited
}

// loadSize is how much a load reads beyond its first message. It shrinks to nothing as the budget fills.
func (l *loader) loadSize() int {
	size := int64(min(l.q.pager.fullWindow(), maxAhead) / 4)
	if b := l.q.broker.Budget; b != nil {
		size = min(size, max(b.Limit()/5*4-b.Used(), 0)/32)
	}
	return int(size)
}

func (l *loader) begin(holder *Delivery, lent bool) *load {
	x, size := &load{group: holder.group, priority: holder.Message.Priority(), number: holder.number}, l.loadSize()
	if lent {
		size = maxAhead / 4
	}
	if holder.group != nil { // or the groups would push each other's messages out again
		size /= len(l.q.backlog.groupsBehind())
	}
	for s := range holder.page.stubs() {
		x.ids = append(x.ids, s.content.ID)
		if x.reserved.cost += s.size; x.reserved.cost >= size {
			break
		}
	}
	x.reserved.lent = lent
	x.reserved.overdraw(l.q.broker)
	return x
}

// overdraw is the opposite of refund. It keeps the room that clients need to consume a backlog beyond the budget.
func (c charge) overdraw(b *Memory) {
	if c.lent {
		b.lent.Add(int64(c.cost))
	} else {
		b.Budget.Charge(budget.Messages, c.cost)
		b.Budget.ExtendOverdraft(c.cost)
	}
}

// A pageReader reads messages from the journal for all queues. That waits for the disk, so callers hold no lock.
type pageReader struct {
	journal *journal.Journal
	reads   chan struct{} // has an element for each read in progress
}

func newPageReader(j *journal.Journal) pageReader {
	return pageReader{j, make(chan struct{}, maxReads)}
}

// read leaves out the messages that were deleted meanwhile. An error means that the journal has stopped.
func (r *pageReader) read(ids []uint64) (map[uint64]*Message, error) {
	r.reads <- struct{}{}
	defer func() { <-r.reads }()
	messages := make(map[uint64]*Message, len(ids))
	err := r.journal.Read(slices.Sorted(slices.Values(ids)), func(item journal.Item) {
		if m, err := decodeMessage(item); err != nil {
			r.journal.Fail(err)
		} else {
			m.Bulk = len(ids) > 1
			messages[item.ID] = m
		}
	})
	if err == nil {
		err = r.journal.Err()
	}
	return messages, inDoubt(err)
}

func decodeMessage(item journal.Item) (*Message, error) {
	m, fields := &Message{}, item.Fields()
	if (Encoded{m}).Decode(fields); fields.Err() != nil {
		return nil, fmt.Errorf("%w (message %d)", fields.Err(), item.ID)
	}
	return m, nil
}

// finish puts the messages in the place of their stubs, as far as those are still there. It trims first, so that
// the caller finds them in memory.
func (l *loader) finish(x *load) error {
	q, b := l.q, l.q.broker
	if x.reserved.refund(b); x.err != nil {
		return x.err
	}
	q.pager.trim()
	holder := q.pager.after(x.group, x.priority, x.number-1)
	for holder != nil && holder.page != nil && holder.page.count > 0 {
		m := x.messages[holder.page.head().content.ID]
		if m == nil && holder.number == x.number {
			b.journal.Fail(fmt.Errorf("%w: a message of %s is missing", journal.ErrDamaged, q.label))
			return inDoubt(b.journal.Err())
		}
		if m == nil {
			break
		}
		q.pager.unpack(holder, func(s *stub) {
			d := l.fromStub(s, m, x.reserved.lent)
			d.group = holder.group
			q.backlog.insertBefore(d, holder)
			q.backlog.tally(d.Message, 1)
		})
	}
	return nil
}

// fromStub is the opposite of shed.
func (l *loader) fromStub(s *stub, m *Message, lent bool) *Delivery {
	q := l.q
	m = asDelivered(m, s.retained)
	paid := charge{quota: s.quota, usage: s.usage, size: s.size, lent: lent}
	paid.cost = deliveryCost(s.matched) + storedOverhead + m.cost()
	paid.overdraw(q.broker)
	q.capacity.addMemory(s.size)
	s.usage.Release(s.quotaSize - m.quotaSize()) // in case decoding has changed its size
	return &Delivery{
		Message: m, Matched: s.matched, Attempt: s.attempt, Again: s.again, Giver: q, number: s.number, since: s.since,
		charge: paid, stored: new(s.storedDelivery), decliners: s.decliners,
	}
}

// asDelivered returns a stored message as a delivery has it, which may have come because the message was retained.
func asDelivered(m *Message, retained bool) *Message {
	if retained && !m.Stored {
		m = new(*m)
		m.Stored = true
	}
	return m
}

// load reads the first messages of a page for a caller that may wait. It releases the queue's lock meanwhile.
func (l *loader) load(holder *Delivery, lent bool) error {
	x := l.begin(holder, lent)
	l.q.mu.Unlock()
	x.messages, x.err = l.q.broker.reader.read(x.ids)
	l.q.mu.Lock()
	return l.finish(x)
}
