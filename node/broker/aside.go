package broker

import (
	"math"
	"slices"
)

// asideGroups indexes the groups that have messages set aside, so that no step has to visit them all. A queue has one
// only while there are such groups, and the methods that read accept nil. The queue's lock guards it.
type asideGroups struct {
	byKey    map[string][]*heldGroup
	byAge    ranking[*heldGroup] // by their oldest message
	credited ranking[*consumer]  // the consumers that have credit, and a group that is below its limit

	// unread has the groups by their first message beyond readAt, or by an earlier one.
	unread ranking[*heldGroup]
	readAt Position
	passed map[*heldGroup]bool // those that do not have the rank of their first message
}

func (all *asideGroups) count() int { return len(all.ranked()) }

func (all *asideGroups) ranked() ranking[*heldGroup] {
	if all == nil {
		return nil
	}
	return all.byAge
}

// consumers returns those that may be able to take a message that is set aside.
func (all *asideGroups) consumers() ranking[*consumer] {
	if all == nil {
		return nil
	}
	return all.credited
}

func (all *asideGroups) withKey(key string) []*heldGroup {
	if all == nil || key == "" {
		return nil
	}
	return all.byKey[key]
}

// oldest returns the message that was set aside and arrived first, or nil.
func (all *asideGroups) oldest() *Delivery {
	if all == nil {
		return nil
	}
	return all.byAge[0].item.aside.oldest(nil)
}

// indexGroup follows a change at the front of a group's aside list.
func (bl *backlog) indexGroup(g *heldGroup) {
	if g.aside.count == 0 {
		bl.unindexGroup(g)
		return
	}
	if bl.groups == nil {
		bl.groups = &asideGroups{byKey: map[string][]*heldGroup{}}
	}
	all := bl.groups
	if g.ageSlot == 0 {
		all.byKey[g.key] = append(all.byKey[g.key], g)
	}
	all.byAge.set(g, &g.ageSlot, rank{minor: g.aside.oldest(nil).number})
	all.rewind(g)
}

func (bl *backlog) unindexGroup(g *heldGroup) {
	all := bl.groups
	all.byAge.remove(&g.ageSlot)
	all.unread.remove(&g.unreadSlot)
	delete(all.passed, g)
	all.byKey[g.key] = slices.DeleteFunc(all.byKey[g.key], func(other *heldGroup) bool { return other == g })
	if len(all.byKey[g.key]) == 0 {
		delete(all.byKey, g.key)
	}
}

// reviewAside follows any change of a group's aside list.
func (bl *backlog) reviewAside(g *heldGroup) {
	bl.indexGroup(g)
	g.review()
	if bl.groups.count() == 0 {
		bl.groups = nil
	}
}

func (all *asideGroups) rewind(g *heldGroup) {
	all.unread.set(g, &g.unreadSlot, deliveryRank(g.aside.first()))
	delete(all.passed, g)
}

// firstUnreadAside returns the first message or placeholder beyond a position among those that are set aside.
func (bl *backlog) firstUnreadAside(at *Position) *Delivery {
	all := bl.groups
	if all == nil {
		return nil
	}
	for priority, number := range at {
		if number < all.readAt[priority] {
			for g := range all.passed {
				all.rewind(g)
			}
			all.passed = nil
		}
	}
	all.readAt = *at
	for {
		top := all.unread[0]
		g := top.item
		d := bl.firstUnreadIn(g, at)
		actual := rank{major: math.MaxInt64}
		if d != nil {
			actual = deliveryRank(d)
		}
		if actual == top.rank {
			return d
		}
		all.unread.set(g, &g.unreadSlot, actual)
		if all.passed == nil {
			all.passed = map[*heldGroup]bool{}
		}
		all.passed[g] = true
	}
}

// setAside moves a waiting message to its group's aside list, so that other groups can proceed. It pages the message
// out if the group has used its share of the window.
func (bl *backlog) setAside(d *Delivery, g *heldGroup) {
	bl.unlink(d)
	bl.linkAside(d, g)
	window := bl.q.pager.window()
	afterPage := d.previous != nil && d.previous.page != nil
	if afterPage || g.asideBytes > window/(2*bl.groups.count()) {
		bl.q.pager.pageOut(d)
	}
}

func (bl *backlog) linkAside(d *Delivery, g *heldGroup) {
	d.group = g
	bl.insertBefore(d, bl.q.pager.after(g, d.Message.Priority(), d.number))
}

// countAside counts a message or placeholder that has joined (1) or left (-1) its group's list.
func (bl *backlog) countAside(d *Delivery, sign int) {
	g := d.group
	bl.aside += sign
	if d.page == nil {
		g.asideBytes += sign * d.Message.size()
	}
	bl.reviewAside(g)
}

// overtakenGroup returns the group of a new or returned message if later ones of that group are already set aside.
func (bl *backlog) overtakenGroup(d *Delivery) *heldGroup {
	for _, g := range bl.groups.withKey(d.Message.OrderKey()) {
		c := g.consumer
		if c.options.orderKey(d.Message) != g.key || !precedesEndOf(d, g.aside.last()) || !c.wants(d) {
			continue
		}
		if assigned := bl.q.dispatcher.groupConsumer(d); assigned == nil || assigned == c {
			return g
		}
	}
	return nil
}

// precedesEndOf reports whether d comes before other or, if other is a placeholder, before the last message of its
// page.
func precedesEndOf(d, other *Delivery) bool {
	if other.page != nil && d.Message.priority == other.Message.priority {
		return d.number < other.page.tail().number
	}
	return deliveryOrder(d, other) < 0
}

// restoreAside returns the messages that are set aside in some groups to the waiting list. It merges the groups in
// order, which takes one pass over that list and keeps the pages full.
func (bl *backlog) restoreAside(groups []*heldGroup) {
	if len(groups) == 0 {
		return
	}
	for _, s := range bl.q.consumers.selective() {
		s.restart()
	}
	var merging ranking[*heldGroup]
	slots := make([]slot, len(groups))
	for i, g := range groups {
		merging.set(g, &slots[i], deliveryRank(g.aside.first()))
	}
	for len(merging) > 0 {
		g, at := merging[0].item, merging[0].slot
		bl.restore(g.aside.first())
		if g.aside.count > 0 {
			merging.set(g, at, deliveryRank(g.aside.first()))
		} else {
			merging.remove(at)
		}
	}
}

// restore moves a message that was set aside to the waiting list. For a placeholder, it moves the page's first
// descriptor.
func (bl *backlog) restore(d *Delivery) {
	pg := &bl.q.pager
	if d.page != nil {
		pg.unpack(d, func(desc *descriptor) { pg.pack(nil, desc, pg.after(nil, desc.priority, desc.number)) })
		return
	}
	bl.unlink(d)
	bl.insertBefore(d, pg.after(nil, d.Message.Priority(), d.number))
}

// resumeGroup delivers the earliest deliverable message that was set aside, provided that it precedes before, which may
// be nil. It reports whether there was such a message. A group whose next message is on disk is skipped until the
// loader has fetched that message.
func (dp *dispatcher) resumeGroup(before *Delivery) bool {
	var first *heldGroup
	for _, entry := range dp.q.backlog.groupsAside().consumers() {
		g := entry.item.firstDeliverable(entry.item.loaded)
		if g != nil && (before == nil || deliveryOrder(g.aside.first(), before) < 0) {
			first = g
			before = g.aside.first()
		}
	}
	if first != nil {
		dp.handOverUnlessExpired(before, first.consumer)
	}
	return first != nil
}
