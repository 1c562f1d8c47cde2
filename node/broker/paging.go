package broker

import (
	"cmp"

	"github.com/hyroute/hyroute/node/budget"
)

// A stored queue keeps a window of its waiting messages in memory. The others are stubs in pages, and each page has a
// placeholder in the waiting list, numbered like its first stub. No other delivery of that list has a number within a
// page's, so the list stays in order, and whoever reaches a placeholder has the page loaded (loader.go).
// A group's list of messages that are set aside is paged in the same way. A nil group means the waiting list.

const maxWindow = 64 << 20

// How full the memory budget is, in percent, when paging changes its ways. Large holders are refused from 70.
const (
	crowded = 40 // windows shrink
	tight   = 60 // consumers get more only when they have little
)

// A pager replaces waiting messages by stubs, and counts those.
type pager struct {
	q                      *queue
	pages, messages, bytes int
	asideBytes             int // of bytes, those in the groups' lists
	unpageable             int // bytes that the last trim had to leave beyond the window
}

func newPager(q *queue) pager { return pager{q: q} }

func (pg *pager) pageCount() int { return pg.pages }
func (pg *pager) stubCount() int { return pg.messages }
func (pg *pager) size() int      { return pg.bytes }

// standIns are the messages of placeholders, by priority.
var standIns = func() (all [MaxPriority + 1]Message) {
	for p := range all {
		all[p].SetPriority(p)
	}
	return all
}()

// fullWindow is the size of the waiting messages that a queue keeps in memory while the budget has room.
func (pg *pager) fullWindow() int {
	return cmp.Or(pg.q.broker.window, int(min(cmp.Or(pg.q.broker.Budget.Limit()/64, maxWindow), maxWindow)))
}

func (pg *pager) window() int {
	switch {
	case !pg.q.broker.Budget.Above(crowded):
		return pg.fullWindow()
	case len(pg.q.consumers.active())+pg.q.browsers.count() > 0:
		return pg.fullWindow() / 16
	}
	return 0
}

// pageable reports whether a stub can stand for a delivery. A last value must be found by its key.
func (pg *pager) pageable(d *Delivery) bool {
	return d.stored != nil && pg.q.options.lastValueOf(d.Message) == ""
}

// bypassesMemory reports whether new messages should go to disk even if a consumer has credit.
func (pg *pager) bypassesMemory() bool {
	q := pg.q
	return q.entry != nil && q.held() > 0 && q.broker.Budget.Above(tight) && q.capacity.memory() > pg.fullWindow()
}

// spill pages a new message out if it still waits and is beyond the window.
func (pg *pager) spill(d *Delivery) {
	q := pg.q
	if d.stored == nil || !d.inLine() {
		return
	}
	window := pg.window()
	// Behind a short run of pages it stays, or a consumer could never catch up with memory.
	afterPage := d.previous != nil && d.previous.page != nil
	if q.backlog.resident() > window || afterPage && pg.bytes-pg.asideBytes > min(window, maxAhead)/2 {
		pg.pageOut(d)
	}
}

// inLine reports whether a delivery is in its queue's waiting list, or in a group's.
func (d *Delivery) inLine() bool {
	return d.charge.quota != nil && d.consumer == nil && d.blocked == nil && d.backoff == nil
}

// pageOut replaces a delivery that is inLine by a stub, if it can.
func (pg *pager) pageOut(d *Delivery) {
	if pg.pageable(d) {
		s := pg.toStub(d)
		pg.pack(d.group, &s, d)
		pg.q.backlog.take(d)
	}
}

// toStub frees the memory of a delivery, and returns the stub that takes over its room in the queue.
func (pg *pager) toStub(d *Delivery) stub {
	s, c := stubOf(d), d.charge
	if d.charge = (charge{}); c.share != nil {
		pg.q.broker.journal.Retain(s.content)
		c.share.release(pg.q.broker)
	}
	pg.q.capacity.addMemory(-c.size)
	c.refund(pg.q.broker)
	return s
}

// pack adds a stub to a list, before next or at the end.
func (pg *pager) pack(g *heldGroup, s *stub, next *Delivery) {
	holder := pg.q.backlog.listOf(g).level(s.priority).last
	if next != nil {
		holder = next.previous
	}
	if !pg.extensible(holder, 1) {
		holder = &Delivery{Message: &standIns[s.priority], number: s.number, page: &page{}, group: g}
		pg.q.backlog.insertBefore(holder, next)
		pg.pages++
	}
	holder.page.push(s)
	pg.recharge(holder.page)
	pg.tallyStub(g, s, 1)
}

// extensible reports whether d is a page that can take n more stubs. One where a scan stands cannot, because that
// would skip them.
func (pg *pager) extensible(d *Delivery, n int) bool {
	if d == nil || d.page == nil || !d.page.fits(n) {
		return false
	}
	for _, s := range pg.q.consumers.selective() {
		if c := &s.cursors[d.Message.Priority()]; c.passed == d || c.resume == d {
			return false
		}
	}
	return true
}

// unpack takes the first stub out of a placeholder. It calls place, which may put something before the placeholder,
// and then removes that if it is empty.
func (pg *pager) unpack(holder *Delivery, place func(*stub)) {
	p := holder.page
	s := p.pop()
	pg.tallyStub(holder.group, &s, -1)
	if place(&s); p.count > 0 {
		holder.number = p.head().number
		return
	}
	pg.q.backlog.unlink(holder)
	pg.pages--
	pg.recharge(p)
}

// repack moves the first stub of a placeholder to a page before it.
func (pg *pager) repack(holder *Delivery) {
	pg.unpack(holder, func(s *stub) { pg.pack(holder.group, s, holder) })
}

func (pg *pager) tallyStub(g *heldGroup, s *stub, sign int) {
	if g != nil {
		pg.asideBytes += sign * s.size
	}
	pg.messages += sign
	pg.bytes += sign * s.size
	pg.q.expiry.tally(s.expires != 0, sign)
}

// recharge makes the budget follow a page's size. The messages were accepted, so that cannot be refused.
func (pg *pager) recharge(p *page) {
	if more := p.size() - p.cost; more != 0 {
		p.cost += more
		pg.q.capacity.addMemory(more)
		pg.q.broker.Budget.Charge(budget.Messages, more)
	}
}

// after returns the first of a list with that priority and a higher number. It splits a page that has
// stubs on both sides.
func (pg *pager) after(g *heldGroup, priority int, number uint64) *Delivery {
	level := pg.q.backlog.listOf(g).level(priority)
	next, previous := level.after(number), level.last
	if next != nil {
		previous = next.previous
	}
	if previous == nil || previous.page == nil || previous.page.tail().number <= number {
		return next
	}
	for previous.number <= number {
		pg.repack(previous)
	}
	return previous
}

// trim pages out what is beyond the window, such as the messages that selectors and browsers have passed.
func (pg *pager) trim() {
	if pg.q.entry == nil {
		return
	}
	window := pg.window()
	if pg.unpageable = min(pg.unpageable, pg.q.backlog.resident()); pg.q.backlog.resident() <= 2*window+pg.unpageable {
		return
	}
	keep, behind := window, pg.q.backlog.groupsBehind()
	for _, g := range behind {
		pg.trimList(&g.aside, window/(2*len(behind)))
		keep -= g.asideBytes
	}
	pg.trimList(pg.q.backlog.ready(), keep)
	pg.unpageable = max(pg.q.backlog.resident()-window, 0)
}

// trimList pages out all but the first bytes of a list, and joins its pages.
func (pg *pager) trimList(l *priorityList, keep int) {
	for _, d := range l.appendTo(nil) {
		if d.page == nil {
			if keep -= d.charge.size; keep < 0 {
				pg.pageOut(d)
			}
			continue
		}
		for keep = 0; d.page.count > 0 && pg.extensible(d.previous, d.page.count); {
			pg.repack(d)
		}
	}
}
