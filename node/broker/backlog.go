package broker

import (
	"math"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/drops"
)

// A backlog holds a queue's waiting messages. Each is in one of four kinds of list: waiting, backoff, a consumer's
// blocked list, or a group's aside list.
//
// A message is blocked if its group is assigned to a consumer without credit, so that dispatch does not pass over it
// repeatedly. A message is set aside if its group is at the consumer's GroupLimit (aside.go). Within a group, messages
// that are set aside precede blocked ones, which precede those in the waiting list.
type backlog struct {
	q                     *queue
	waiting               priorityList         // ready for delivery, with placeholders for pages
	backoff               priorityList         // in redelivery backoff, or waiting for the dead-letter queue
	blocked, blockedBytes int                  // totals of the consumers' blocked lists
	groups                *asideGroups         // nil unless messages are set aside
	aside                 int                  // the messages and placeholders in the groups' aside lists
	bytes                 int                  // the size of the waiting messages that are in memory
	latest                map[string]*Delivery // the waiting message for each last-value key
}

func newBacklog(q *queue) backlog { return backlog{q: q} }

func (bl *backlog) ready() *priorityList               { return &bl.waiting }
func (bl *backlog) resident() int                      { return bl.bytes }
func (bl *backlog) size() int                          { return bl.bytes + bl.q.pager.size() }
func (bl *backlog) hasFailed() bool                    { return bl.backoff.count > 0 }
func (bl *backlog) failedCount() int                   { return bl.backoff.count }
func (bl *backlog) asideCount() int                    { return bl.aside }
func (bl *backlog) withLastValue(m *Message) *Delivery { return bl.latest[bl.q.options.lastValueOf(m)] }

// groupsAside returns the groups that have messages set aside, or nil.
func (bl *backlog) groupsAside() *asideGroups { return bl.groups }

// listOf returns the aside list of g, or the waiting list if g is nil. Only these lists can contain placeholders.
func (bl *backlog) listOf(g *heldGroup) *priorityList {
	if g == nil {
		return &bl.waiting
	}
	return &g.aside
}

// insertBefore puts d in the list of d.group, before next or at the end.
func (bl *backlog) insertBefore(d, next *Delivery) {
	bl.listOf(d.group).insertBefore(d, next)
	if d.group != nil {
		bl.countAside(d, 1)
	}
}

// enqueue adds a new message at the end of the queue, or in place of the waiting message with the same last-value key,
// and then dispatches.
func (bl *backlog) enqueue(d *Delivery) {
	q := bl.q
	q.lastNumber++
	d.number = q.lastNumber
	d.since = q.lastNumber
	q.losses.enqueued(d.number)
	if old := bl.withLastValue(d.Message); old != nil {
		d.number = old.number
		if old.blocked != nil { // the hint saves insert a search for the position
			old.blocked.blocked.level(old.Message.Priority()).recent = old
		} else if old.backoff == nil {
			bl.listOf(old.group).level(old.Message.Priority()).recent = old
		}
		bl.evict(old, drops.Replaced)
	}
	recordDelivery(q, d, 0)
	bl.add(d)
	if q.pager.bypassesMemory() && d.inList() {
		q.pager.pageOut(d)
	}
	q.dispatcher.update()
	q.pager.spill(d)
}

// enqueuePagedOut is enqueue for a delayed message that is paged out.
func (bl *backlog) enqueuePagedOut(desc *descriptor) {
	bl.q.lastNumber++
	desc.number = bl.q.lastNumber
	desc.since = bl.q.lastNumber
	desc.deliverAt = 0
	recordDescriptor(bl.q, desc, time.Time{})
	bl.q.pager.pack(nil, desc, nil)
	bl.q.dispatcher.update()
}

// add adds a numbered message that no consumer holds. It does not dispatch.
func (bl *backlog) add(d *Delivery) {
	bl.link(d)
	bl.tally(d, 1)
	bl.indexLastValue(d)
}

// indexLastValue lets a newer value replace a waiting message.
func (bl *backlog) indexLastValue(d *Delivery) {
	if v := bl.q.options.lastValueOf(d.Message); v != "" {
		if bl.latest == nil {
			bl.latest = map[string]*Delivery{}
		}
		bl.latest[v] = d
	}
}

// tally adds a message to (sign 1) or subtracts it from (sign -1) the totals of waiting messages.
func (bl *backlog) tally(d *Delivery, sign int) {
	bl.bytes += sign * d.Message.size()
	if sign < 0 {
		bl.q.expiry.forget(d)
	} else {
		bl.q.expiry.watch(d)
	}
}

// link inserts a message in order into the list where it belongs: aside, blocked or waiting.
func (bl *backlog) link(d *Delivery) {
	if g := bl.overtakenGroup(d); g != nil {
		bl.linkAside(d, g)
		return
	}
	if c := bl.q.dispatcher.groupConsumer(d); c != nil && c.blocked.count > 0 &&
		deliveryOrder(d, c.blocked.last()) < 0 {
		bl.reserveFor(c, d)
		return
	}
	if bl.q.pager.pageCount() > 0 {
		bl.waiting.insertBefore(d, bl.q.pager.after(nil, d.Message.Priority(), d.number))
	} else {
		bl.waiting.insert(d)
	}
	for _, s := range bl.q.consumers.selective() {
		s.inserted(d)
	}
}

// take removes a waiting message from the backlog. It does not release the message's charge.
func (bl *backlog) take(d *Delivery) {
	bl.unlink(d)
	bl.tally(d, -1)
	if v := bl.q.options.lastValueOf(d.Message); v != "" && bl.latest[v] == d {
		delete(bl.latest, v)
	}
}

// unlink removes a message from its list, but leaves it in the totals of tally.
func (bl *backlog) unlink(d *Delivery) {
	switch {
	case d.backoff != nil:
		if d.backoff != parkedMark {
			d.backoff.Stop()
		}
		d.backoff = nil
		bl.backoff.remove(d)
	case d.group != nil:
		d.group.aside.remove(d)
		bl.countAside(d, -1)
		d.group = nil
	case d.blocked != nil:
		d.blocked.blocked.remove(d)
		d.blocked = nil
		bl.blocked--
		bl.blockedBytes -= d.Message.size()
	default:
		for _, s := range bl.q.consumers.selective() {
			s.removing(d)
		}
		bl.waiting.remove(d)
	}
}

// block moves a message to a consumer's blocked list, and returns the size of all blocked messages in the queue.
func (bl *backlog) block(d *Delivery, c *consumer) int {
	bl.unlink(d)
	bl.reserveFor(c, d)
	return bl.blockedBytes
}

func (bl *backlog) reserveFor(c *consumer, d *Delivery) {
	c.blocked.insert(d)
	d.blocked = c
	bl.blocked++
	bl.blockedBytes += d.Message.size()
}

func (bl *backlog) count() int {
	return bl.waiting.count + bl.aside - bl.q.pager.pageCount() + bl.q.pager.pagedOut() + bl.blocked + bl.backoff.count
}

// all returns the waiting messages in delivery order, with placeholders for those on disk.
func (bl *backlog) all() []*Delivery {
	all := bl.waiting.appendTo(make([]*Delivery, 0, bl.waiting.count+bl.aside+bl.blocked+bl.backoff.count))
	if bl.aside+bl.blocked+bl.backoff.count == 0 {
		return all
	}
	all = bl.backoff.appendTo(all)
	for _, entry := range bl.groups.ranked() {
		all = entry.item.aside.appendTo(all)
	}
	for _, c := range bl.q.consumers.active() {
		all = c.blocked.appendTo(all)
	}
	slices.SortFunc(all, deliveryOrder)
	return all
}

// oldest returns the waiting message that arrived first, regardless of priority.
func (bl *backlog) oldest() *Delivery {
	first := bl.backoff.oldest(bl.waiting.oldest(bl.groups.oldest()))
	if bl.blocked > 0 {
		for _, c := range bl.q.consumers.active() {
			first = c.blocked.oldest(first)
		}
	}
	return first
}

func (bl *backlog) dropAll(why drops.Reason) {
	bl.q.delayed.discard(bl.q.delayed.Len(), why)
	for _, d := range bl.all() {
		for bl.evict(d, why); d.page != nil && d.page.count > 0; {
			bl.evict(d, why)
		}
	}
}

// removalBatch is how many messages are dropped before waiting for the journal, so that dropping a large backlog
// neither writes one huge record nor keeps the queue locked.
const removalBatch = 1 << 14

// dropFirst drops up to n messages, first waiting ones in delivery order and then delayed ones, and returns how many it
// dropped. It releases the queue's lock between batches.
func (bl *backlog) dropFirst(n int, why drops.Reason) (removed int) {
	for ; removed < n && bl.q.unassigned() > 0; removed++ {
		if d := bl.firstUnread(new(Position)); d != nil {
			bl.evict(d, why)
		} else {
			bl.q.delayed.discard(1, why)
		}
		if removed%removalBatch == removalBatch-1 && bl.q.entry != nil {
			bl.q.mu.Unlock()
			_ = bl.q.resources.journal.Sync() // if the journal has stopped, there is nothing to wait for
			bl.q.mu.Lock()
		}
	}
	return removed
}

// end drops all messages of a deleted queue.
func (bl *backlog) end() {
	if bl.q.pager.pagedOut()+bl.q.delayed.onDisk() > removalBatch && bl.q.resources.journal.Err() == nil {
		for _, c := range bl.q.consumers.active() { // blocked lists are unreachable once the consumers have ended
			for c.blocked.count > 0 {
				bl.evict(c.blocked.first(), drops.Deleted)
			}
		}
		go func() { // dropFirst waits for the journal, but the caller may hold a journal group and the broker's lock
			bl.q.mu.Lock()
			defer bl.q.mu.Unlock()
			bl.dropFirst(math.MaxInt, drops.Deleted)
		}()
	} else {
		bl.dropAll(drops.Deleted)
	}
	bl.latest = nil
}

// firstUnread returns the first message or placeholder beyond a position.
func (bl *backlog) firstUnread(at *Position) *Delivery {
	return earlier(bl.firstUnreadAside(at), bl.firstUnreadOutsideGroups(at))
}

// firstUnreadWithKey is firstUnread, but leaves out what is set aside under another Message.OrderKey.
func (bl *backlog) firstUnreadWithKey(key string, at *Position) *Delivery {
	d := bl.firstUnreadOutsideGroups(at)
	for _, g := range bl.groups.withKey(key) {
		d = earlier(d, bl.firstUnreadIn(g, at))
	}
	return d
}

// earlier returns the first of two deliveries. Either may be nil.
func earlier(a, b *Delivery) *Delivery {
	if a == nil || b != nil && deliveryOrder(b, a) < 0 {
		return b
	}
	return a
}

func (bl *backlog) firstUnreadOutsideGroups(at *Position) *Delivery {
	d := at.next(&bl.backoff, bl.firstUnreadIn(nil, at))
	if bl.blocked > 0 {
		for _, c := range bl.q.consumers.active() {
			d = at.next(&c.blocked, d)
		}
	}
	return d
}

func (bl *backlog) firstUnreadIn(g *heldGroup, at *Position) (d *Delivery) {
	for s := bl.listOf(g).used; s != 0 && d == nil; s = s.rest() {
		d = bl.q.pager.after(g, s.highest(), at[s.highest()])
	}
	return d
}

// park puts a dead letter that found no room back in the backlog, where it is counted but not delivered.
func (bl *backlog) park(d *Delivery) {
	d.backoff = parkedMark
	bl.backoff.insert(d)
	bl.tally(d, 1)
}

// supersede drops the waiting message that has the same last-value key as the returned message d. If the waiting
// message is newer, supersede drops nothing and reports false.
func (bl *backlog) supersede(d *Delivery) bool {
	if waits := bl.withLastValue(d.Message); waits != nil {
		if waits.since > d.since {
			return false
		}
		bl.evict(waits, drops.Replaced)
	}
	return true
}

// displacedBy returns the waiting message that m would push out of a ring or last-value queue, if any.
func (bl *backlog) displacedBy(m *Message) *Delivery {
	if m.delayed() {
		return nil
	}
	if old := bl.withLastValue(m); old != nil {
		return old
	}
	if bl.q.options.ringSize > 0 && bl.count() >= bl.q.options.ringSize {
		return bl.oldest()
	}
	return nil
}

// evict drops a waiting message or, if d is a placeholder, the first message of its page.
func (bl *backlog) evict(d *Delivery, why drops.Reason) {
	if d.page != nil {
		bl.q.pager.unpack(d, func(desc *descriptor) { bl.q.capacity.discardPagedOut(desc, why) })
		return
	}
	bl.take(d)
	bl.q.capacity.discard(d, why)
}

func (bl *backlog) backOff(d *Delivery, pause time.Duration) {
	bl.backoff.insert(d)
	bl.tally(d, 1)
	bl.indexLastValue(d)
	d.backoff = time.AfterFunc(pause, func() {
		bl.q.mu.Lock()
		defer bl.q.mu.Unlock()
		if d.backoff != nil {
			bl.unlink(d)
			bl.link(d)
			bl.q.dispatcher.update()
		}
	})
}
