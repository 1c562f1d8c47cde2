package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

const (
	maxAhead = 4 << 20 // bounds read-ahead: half of this is kept loaded, in reads of a quarter
	maxReads = 4       // concurrent reads per broker; each needs buffers outside the budget
	// loadTimeout is how long a load waits for room in the memory budget while the consumers hold many messages. After
	// that the consumers are assumed to acknowledge in batches, and get more messages; otherwise they would wait
	// forever.
	loadTimeout = time.Second
	// maxLent limits the total memory that is loaded for such consumers. This "lent" memory is counted outside the
	// budget, so that it does not block publishers.
	maxLent = 64 << 20
)

// A loader reads pages back for a queue's consumers, one load at a time. The queue's lock guards it.
type loader struct {
	q       *queue
	busy    bool
	turn    int         // the round-robin index among the wanted pages
	taken   int         // bytes delivered since the last read-ahead check
	waiting *time.Timer // runs while the loader waits for room in the budget; otherwise nil
	overdue bool        // loadTimeout has passed, and nothing was settled since
}

func newLoader(q *queue) loader { return loader{q: q} }

func (l *loader) delivered(bytes int) { l.taken += bytes }

// A load is one disk read, of the first messages of a page.
type load struct {
	group    *heldGroup // the group whose aside list has the page; nil for the waiting list
	priority int
	number   uint64 // the number of the first message
	ids      []uint64
	reserved charge
	messages map[uint64]*Message
	err      error
}

// fetch starts a background load of a page that consumers need or soon will. next is the placeholder at which dispatch
// stopped, if any.
func (l *loader) fetch(next *Delivery) {
	if l.busy || l.q.resources.journal.Err() != nil {
		return
	}
	placeholder := l.wanted(next)
	if placeholder == nil {
		return
	}
	lent := !l.affordable()
	if lent && !(l.overdue && l.canLend() && slices.ContainsFunc(l.q.consumers.active(), (*consumer).keepsUp)) {
		l.awaitMemory()
		return
	}
	l.busy = true
	ld := l.begin(placeholder, lent)
	go func() {
		ld.messages, ld.err = l.q.resources.reader.read(ld.ids)
		l.q.mu.Lock()
		defer l.q.mu.Unlock()
		l.busy = false
		if l.finish(ld) == nil {
			l.taken = maxAhead
			l.q.dispatcher.dispatch()
		}
	}()
}

// wanted returns the placeholder to load next, or nil. It chooses round-robin among the pages that consumers wait for
// and the next page to read ahead.
func (l *loader) wanted(next *Delivery) *Delivery {
	q := l.q
	if ahead := min(q.pager.window(), maxAhead); next == nil && l.taken > ahead/8 {
		l.taken = 0
		if len(q.consumers.active()) > len(q.consumers.selective()) && !q.resources.budget.Above(loadThreshold) {
			next = l.firstPageWithin(ahead / 2)
		}
	}
	var all []*Delivery
	if next != nil {
		all = append(all, next)
	}
	for _, s := range q.consumers.selective() {
		if c := s.consumer; s.page != nil && c.credit > 0 && !c.standsBy() && !c.options.revoked() {
			all = append(all, s.page)
		}
	}
	for _, entry := range q.backlog.groupsAside().consumers() {
		if placeholder := entry.item.wantedPage(); placeholder != nil {
			all = append(all, placeholder)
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
			bytes -= d.charge.size
			if bytes < 0 {
				return nil
			}
		}
	}
	return nil
}

// affordable reports whether the budget allows the consumers more messages in memory. A consumer that holds nothing
// always gets a message, so a backlog can be consumed under any budget.
func (l *loader) affordable() bool {
	little := l.loadSize()
	holdsLittle := func(c *consumer) bool { return c.credit > 0 && c.activeBytes() <= little }
	// Messages in backoff cannot be paged out, so loading more for a failing consumer would fill the memory.
	failing := l.q.backlog.hasFailed() && l.q.backlog.resident() > l.q.pager.fullWindow()
	return !l.q.resources.budget.Above(loadThreshold) ||
		!failing && slices.ContainsFunc(l.q.consumers.active(), holdsLittle)
}

func (l *loader) canLend() bool { return l.q.resources.lent.Load() < maxLent }

// keepsUp reports whether a consumer has credit and has passed its last delivery on to its client. A delivery that may
// be waiting for an earlier one of its group need not have been passed on.
func (c *consumer) keepsUp() bool {
	last := c.held.last()
	return c.credit > 0 && (last == nil || last.WasSeen() || c.options.groupKey(last.Message) != "")
}

// awaitMemory schedules another dispatch after loadTimeout, because other queues may free memory without any settlement
// in this queue.
func (l *loader) awaitMemory() {
	if l.waiting != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(loadTimeout, func() {
		l.q.mu.Lock()
		defer l.q.mu.Unlock()
		if l.waiting == timer {
			l.waiting = nil
			l.overdue = true
			l.q.dispatcher.dispatch()
		}
	})
	l.waiting = timer
}

// settled ends the loader's wait for memory after a settlement, and reports whether it was waiting. If so, the caller
// must dispatch.
func (l *loader) settled() bool {
	waited := l.waiting != nil
	l.overdue = false
	if waited {
		l.waiting.Stop()
		l.waiting = nil
	}
	return waited
}

// loadSize returns the size at which a load stops; a load always reads at least one message. The size shrinks to 0 as
// the memory budget fills.
func (l *loader) loadSize() int {
	size := int64(min(l.q.pager.fullWindow(), maxAhead) / 4)
	if b := l.q.resources.budget; b != nil {
		size = min(size, max(b.Limit()/5*4-b.Used(), 0)/32)
	}
	return int(size)
}

func (l *loader) begin(placeholder *Delivery, lent bool) *load {
	ld := &load{group: placeholder.group, priority: placeholder.Message.Priority(), number: placeholder.number}
	size := l.loadSize()
	if lent {
		size = maxAhead / 4
	}
	if placeholder.group != nil { // otherwise the groups would page out each other's messages
		size /= l.q.backlog.groupsAside().count()
	}
	for desc := range placeholder.page.descriptors() {
		ld.ids = append(ld.ids, desc.content.ID)
		ld.reserved.cost += desc.size
		if ld.reserved.cost >= size {
			break
		}
	}
	ld.reserved.lent = lent
	ld.reserved.take(l.q.resources)
	return ld
}

// take takes the memory of a charge, even beyond the budget; refund undoes it. It also extends the budget's
// overdraft, so that clients keep the room they need to consume a backlog that exceeds the budget.
func (c charge) take(res *resources) {
	if c.lent {
		res.lent.Add(int64(c.cost))
	} else {
		res.budget.Charge(budget.Messages, c.cost)
		res.budget.ExtendOverdraft(c.cost)
	}
}

// A pageReader reads messages from the journal for all queues. Reading waits for the disk, so callers must hold no
// lock.
type pageReader struct {
	journal *journal.Journal
	clock   *wallclock.Clock
	reads   chan struct{} // a semaphore with one element for each read in progress
}

func newPageReader(j *journal.Journal, clock *wallclock.Clock) pageReader {
	return pageReader{j, clock, make(chan struct{}, maxReads)}
}

// read returns the messages with these journal IDs, omitting those deleted meanwhile. An error means that the journal
// has stopped.
func (r *pageReader) read(ids []uint64) (map[uint64]*Message, error) {
	r.reads <- struct{}{}
	defer func() { <-r.reads }()
	messages := make(map[uint64]*Message, len(ids))
	err := r.journal.Read(slices.Sorted(slices.Values(ids)), func(item journal.Item) {
		if m, err := decodeMessage(item, r.clock); err != nil {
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

func decodeMessage(item journal.Item, clock *wallclock.Clock) (*Message, error) {
	m := &Message{}
	fields := item.Fields()
	(Encoded{m}).Decode(fields)
	if fields.Err() != nil {
		return nil, fmt.Errorf("%w (message %d)", fields.Err(), item.ID)
	}
	m.Expires = clock.Expiry(m.Expires, m.arrival)
	return m, nil
}

// finish replaces the descriptors that are still in the queue with the loaded messages. It trims the queue beforehand,
// not afterwards, so that the caller finds those messages in memory.
func (l *loader) finish(ld *load) error {
	q := l.q
	res := l.q.resources
	ld.reserved.refund(res)
	if ld.err != nil {
		return ld.err
	}
	q.pager.trim()
	placeholder := q.pager.after(ld.group, ld.priority, ld.number-1)
	for placeholder != nil && placeholder.page != nil && placeholder.page.count > 0 {
		m := ld.messages[placeholder.page.head().content.ID]
		if m == nil && placeholder.number == ld.number {
			res.journal.Fail(fmt.Errorf("%w: a message of %s is missing", journal.ErrDamaged, q.label))
			return inDoubt(res.journal.Err())
		}
		if m == nil {
			break
		}
		q.pager.unpack(placeholder, func(desc *descriptor) {
			d := l.fromDescriptor(desc, m, ld.reserved.lent)
			d.group = placeholder.group
			q.backlog.insertBefore(d, placeholder)
			q.backlog.tally(d, 1)
		})
	}
	return nil
}

// fromDescriptor rebuilds a delivery from its descriptor and its loaded message. It is the inverse of
// pager.toDescriptor.
func (l *loader) fromDescriptor(desc *descriptor, m *Message, lent bool) *Delivery {
	q := l.q
	m = asDelivered(m, desc.retained)
	paid := charge{limits: desc.limits, usage: desc.usage, size: desc.size, lent: lent}
	paid.cost = deliveryCost(desc.matched) + storedOverhead + m.cost()
	paid.take(q.resources)
	q.capacity.addMemory(desc.size)
	desc.usage.Release(desc.quotaSize - m.quotaSize()) // in case decoding has changed the message's size
	return &Delivery{
		Message: m, Matched: desc.matched, Attempt: desc.attempt, Again: desc.again, Giver: q, number: desc.number,
		since: desc.since, suspicion: desc.suspicion,
		charge: paid, stored: new(desc.storedDelivery), decliners: desc.decliners,
	}
}

// asDelivered returns m, or a copy with Stored set if the delivery was made because m was retained.
func asDelivered(m *Message, retained bool) *Message {
	if retained && !m.Stored {
		m = new(*m)
		m.Stored = true
	}
	return m
}

// load reads the first messages of a page for a caller that may wait. It releases the queue's lock meanwhile.
func (l *loader) load(placeholder *Delivery, lent bool) error {
	ld := l.begin(placeholder, lent)
	l.q.mu.Unlock()
	ld.messages, ld.err = l.q.resources.reader.read(ld.ids)
	l.q.mu.Lock()
	return l.finish(ld)
}
