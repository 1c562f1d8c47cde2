package broker

import (
	"cmp"
	"slices"

	"github.com/hyroute/hyroute/node/budget"
)

// A stored queue keeps only a window of its waiting messages in memory. The others are paged out: each is reduced to a
// descriptor in a page (page.go). Each page has a placeholder, which is a Delivery in the waiting list with the number
// of the page's first descriptor. No other delivery in that list has a number within the page's range, so the list
// stays sorted. A reader that reaches a placeholder has the page loaded (loader.go).
//
// A group's aside list is paged in the same way. Where a function takes a group, nil means the waiting list.

const maxWindow = 64 << 20

// Thresholds for the use of the memory budget, in percent. From 70 percent, the budget refuses its large holders.
const (
	shrinkThreshold = 40 // above this, windows shrink
	loadThreshold   = 60 // above this, pages are loaded only for consumers that hold little
)

// A pager replaces waiting messages with descriptors, and counts the descriptors and pages. The queue's lock guards it.
type pager struct {
	q                      *queue
	pages, messages, bytes int
	asideBytes             int // the part of bytes that is in the groups' aside lists
	unpageable             int // the bytes beyond the window that the last trim could not page out
}

func newPager(q *queue) pager { return pager{q: q} }

func (pg *pager) pageCount() int { return pg.pages }
func (pg *pager) pagedOut() int  { return pg.messages }
func (pg *pager) size() int      { return pg.bytes }

// placeholderMessages are the dummy messages that placeholders point to, one for each priority.
var placeholderMessages = func() (all [MaxPriority + 1]Message) {
	for p := range all {
		all[p].SetPriority(p)
	}
	return all
}()

// fullWindow returns how many bytes of waiting messages the queue keeps in memory while the budget has room.
func (pg *pager) fullWindow() int {
	return cmp.Or(pg.q.resources.window, int(min(cmp.Or(pg.q.resources.budget.Limit()/64, maxWindow), maxWindow)))
}

func (pg *pager) window() int {
	switch {
	case !pg.q.resources.budget.Above(shrinkThreshold):
		return pg.fullWindow()
	case len(pg.q.consumers.active())+pg.q.browsers.count() > 0:
		return pg.fullWindow() / 16
	}
	return 0
}

// pageable reports whether a delivery can be paged out. A message with a last-value key cannot, because the backlog
// must find it by that key.
func (pg *pager) pageable(d *Delivery) bool {
	return d.stored != nil && pg.q.options.lastValueOf(d.Message) == ""
}

// bypassesMemory reports whether new messages should go to disk even if a consumer has credit.
func (pg *pager) bypassesMemory() bool {
	q := pg.q
	return q.entry != nil && q.held() > 0 && q.resources.budget.Above(loadThreshold) &&
		q.capacity.memory() > pg.fullWindow()
}

// spill pages out a new message if it is still waiting and lies beyond the window.
func (pg *pager) spill(d *Delivery) {
	q := pg.q
	if d.stored == nil || !d.inList() {
		return
	}
	window := pg.window()
	// A message that follows only a few paged-out ones stays in memory. Otherwise a consumer could never catch up and
	// would always read from disk.
	afterPage := d.previous != nil && d.previous.page != nil
	if q.backlog.resident() > window || afterPage && pg.bytes-pg.asideBytes > min(window, maxAhead)/2 {
		pg.pageOut(d)
	}
}

// inList reports whether a delivery is in its queue's waiting list or in a group's aside list.
func (d *Delivery) inList() bool {
	return d.charge.limits != nil && d.consumer == nil && d.blocked == nil && d.backoff == nil
}

// pageOut replaces a delivery with a descriptor, if it is pageable. The delivery must be inList.
func (pg *pager) pageOut(d *Delivery) {
	if pg.pageable(d) {
		desc := pg.toDescriptor(d)
		pg.pack(d.group, &desc, d)
		pg.q.backlog.take(d)
	}
}

// toDescriptor frees the memory of a delivery, and returns the descriptor that takes over its share of the queue's
// limits.
func (pg *pager) toDescriptor(d *Delivery) descriptor {
	desc := descriptorOf(d)
	c := d.charge
	d.charge = (charge{})
	if c.share != nil {
		pg.q.resources.journal.Retain(desc.content)
		c.share.release(pg.q.resources)
	}
	pg.q.capacity.addMemory(-c.size)
	c.refund(pg.q.resources)
	return desc
}

// pack adds a descriptor to a list, before next or at the end.
func (pg *pager) pack(g *heldGroup, desc *descriptor, next *Delivery) {
	placeholder := pg.q.backlog.listOf(g).level(desc.priority).last
	if next != nil {
		placeholder = next.previous
	}
	if !pg.extensible(placeholder, 1) {
		placeholder = &Delivery{
			Message: &placeholderMessages[desc.priority], number: desc.number, page: &page{}, group: g,
		}
		pg.q.backlog.insertBefore(placeholder, next)
		pg.pages++
	}
	placeholder.page.push(desc)
	pg.q.expiry.watch(placeholder)
	pg.recharge(placeholder.page)
	pg.tallyPagedOut(g, desc, 1)
}

// extensible reports whether d is a placeholder whose page can take n more descriptors. A page that a scan's cursor
// points to cannot, because the scan would skip the new descriptors.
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

// unpack removes the first descriptor from a placeholder's page and passes it to place, which may insert a delivery
// before the placeholder. If the page is then empty, unpack removes the placeholder.
func (pg *pager) unpack(placeholder *Delivery, place func(*descriptor)) {
	p := placeholder.page
	desc := p.pop()
	pg.tallyPagedOut(placeholder.group, &desc, -1)
	place(&desc)
	if p.count > 0 {
		placeholder.number = p.head().number
		if g := placeholder.group; g != nil {
			pg.q.backlog.reviewAside(g)
		}
		return
	}
	pg.q.backlog.unlink(placeholder)
	pg.q.expiry.forget(placeholder)
	pg.pages--
	pg.recharge(p)
}

// repack moves the first descriptor of a placeholder to a page before it.
func (pg *pager) repack(placeholder *Delivery) {
	pg.unpack(placeholder, func(desc *descriptor) { pg.pack(placeholder.group, desc, placeholder) })
}

func (pg *pager) tallyPagedOut(g *heldGroup, desc *descriptor, sign int) {
	if g != nil {
		pg.asideBytes += sign * desc.size
	}
	pg.messages += sign
	pg.bytes += sign * desc.size
}

// recharge updates the memory budget to a page's current size. The budget cannot refuse that, because the messages were
// already accepted.
func (pg *pager) recharge(p *page) {
	if more := p.size() - p.cost; more != 0 {
		p.cost += more
		pg.q.capacity.addMemory(more)
		pg.q.resources.budget.Charge(budget.Messages, more)
	}
}

// after returns the first delivery or placeholder in the list of g that has the given priority and a higher number. If
// number falls within a page, after splits that page.
func (pg *pager) after(g *heldGroup, priority int, number uint64) *Delivery {
	level := pg.q.backlog.listOf(g).level(priority)
	next := level.after(number)
	previous := level.last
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

// trim pages out the messages beyond the window, such as those that were loaded for selectors and browsers.
func (pg *pager) trim() {
	if pg.q.entry == nil {
		return
	}
	window := pg.window()
	pg.unpageable = min(pg.unpageable, pg.q.backlog.resident())
	if pg.q.backlog.resident() <= 2*window+pg.unpageable {
		return
	}
	keep := window
	groups := slices.Clone(pg.q.backlog.groupsAside().ranked())
	for _, entry := range groups {
		g := entry.item
		pg.trimList(&g.aside, window/(2*len(groups)))
		keep -= g.asideBytes
	}
	pg.trimList(pg.q.backlog.ready(), keep)
	pg.unpageable = max(pg.q.backlog.resident()-window, 0)
}

// trimList pages out all but the first keep bytes of a list, and merges adjacent pages.
func (pg *pager) trimList(l *priorityList, keep int) {
	for _, d := range l.appendTo(nil) {
		if d.page == nil {
			keep -= d.charge.size
			if keep < 0 {
				pg.pageOut(d)
			}
			continue
		}
		for keep = 0; d.page.count > 0 && pg.extensible(d.previous, d.page.count); {
			pg.repack(d)
		}
	}
}
