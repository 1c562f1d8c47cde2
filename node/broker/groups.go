package broker

import (
	"slices"
	"time"
)

// maxGroupBytes is the size of a group's unsettled messages at which a consumer with a GroupLimit gets no more messages
// of that group.
const maxGroupBytes = 1 << 20

// A heldGroup is the state of one message group at a consumer that limits groups. It exists while the consumer holds
// messages of the group, or some are set aside for it. A paused group has one at any consumer. The queue's lock guards
// it.
type heldGroup struct {
	consumer        *consumer
	key             string
	held, heldBytes int
	retries         int         // the held messages that have failed before, or were resumed
	pause           *time.Timer // runs while the group waits after a failure
	// aside has the messages that dispatch skipped because the group was at its limit, with placeholders for pages.
	// They precede all other waiting messages of the group.
	aside      priorityList
	asideBytes int // the size of the messages in aside that are in memory
}

// OrderKey returns the key within which the message must keep its order: its group, or else its last-value key. It is
// empty if the message has neither.
func (m *Message) OrderKey() string {
	if m.Group == "" && m.LastValue != "" {
		return "\x00" + m.LastValue
	}
	return m.Group
}

// groupKey returns the group whose limit a message counts against, if any.
func (o *ConsumerOptions) groupKey(m *Message) string {
	if o.GroupLimit <= 0 && !o.RetriesAlone {
		return ""
	}
	return o.orderKey(m)
}

// orderKey returns the key of a message's heldGroup, whether the consumer limits groups or not.
func (o *ConsumerOptions) orderKey(m *Message) string {
	if o.GroupsLastValues {
		return m.OrderKey()
	}
	return m.Group
}

// countHeld adds a delivery to (sign 1) or subtracts it from (sign -1) the totals of what the consumer holds.
func (c *consumer) countHeld(d *Delivery, sign int) {
	c.heldBytes += sign * d.charge.size
	key := c.options.groupKey(d.Message)
	if key == "" {
		return
	}
	g := c.group(key)
	g.held += sign
	g.heldBytes += sign * d.charge.size
	g.retries += sign * int(bit(d.Attempt > 1 || d.resumed))
	g.forgetIfEmpty()
}

// group finds or creates the state of a group.
func (c *consumer) group(key string) *heldGroup {
	g := c.groups[key]
	if g == nil {
		if c.groups == nil {
			c.groups = map[string]*heldGroup{}
		}
		g = &heldGroup{consumer: c, key: key}
		c.groups[key] = g
	}
	return g
}

// pauseGroup gives the consumer no message of a group for some time, unless the group is paused already.
func (c *consumer) pauseGroup(key string, pause time.Duration) {
	g := c.group(key)
	if g.pause != nil {
		return
	}
	g.pause = time.AfterFunc(pause, func() {
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		g.pause = nil
		g.forgetIfEmpty()
		c.queue.dispatcher.update()
	})
}

func (g *heldGroup) forgetIfEmpty() {
	if g.held+g.aside.count == 0 && g.pause == nil {
		delete(g.consumer.groups, g.key)
	}
}

// atLimit reports whether the consumer must settle one of the group's messages, or wait for a pause, before it gets
// another. Unsettled messages cannot be paged out, so the consumer's groups share the queue's window as a size limit.
func (g *heldGroup) atLimit() bool {
	c := g.consumer
	if g.retries > 0 || g.pause != nil {
		return true
	}
	if c.options.GroupLimit <= 0 {
		return false
	}
	share := min(c.queue.pager.fullWindow()/max(len(c.groups), 4), maxGroupBytes)
	return g.held > 0 && (g.held >= c.options.GroupLimit || g.heldBytes >= share)
}

// deliverable reports whether the consumer could take the group's next message now.
func (g *heldGroup) deliverable() bool {
	return g.consumer.credit > 0 && !g.atLimit() && !g.consumer.options.revoked()
}

// wantedPage returns the placeholder that must be loaded before the consumer can get the group's next message, if any.
func (g *heldGroup) wantedPage() *Delivery {
	if d := g.aside.first(); d.page != nil && g.deliverable() {
		return d
	}
	return nil
}

// blockingGroup returns the message's group if the message must be set aside, and otherwise nil.
func (c *consumer) blockingGroup(d *Delivery) *heldGroup {
	if g := c.groups[c.options.orderKey(d.Message)]; g != nil && (g.aside.count > 0 || g.atLimit()) {
		return g
	}
	return nil
}

// activeBytes returns the size of the consumer's unsettled messages. It excludes groups that are at their limit and
// have messages set aside, because those groups may be stuck.
func (c *consumer) activeBytes() int {
	bytes := c.heldBytes
	for _, g := range c.queue.backlog.groupsWithAside() {
		if g.consumer == c && g.atLimit() {
			bytes -= g.heldBytes
		}
	}
	return bytes
}

// setAside moves a waiting message to its group's aside list, so that other groups can proceed. It pages the message
// out if the group has used its share of the window.
func (bl *backlog) setAside(d *Delivery, g *heldGroup) {
	bl.unlink(d)
	bl.linkAside(d, g)
	window := bl.q.pager.window()
	afterPage := d.previous != nil && d.previous.page != nil
	if afterPage || g.asideBytes > window/(2*len(bl.groups)) {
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
	switch {
	case g.aside.count == 0:
		bl.groups = slices.DeleteFunc(bl.groups, func(other *heldGroup) bool { return other == g })
		g.forgetIfEmpty()
	case g.aside.count == 1 && sign > 0:
		bl.groups = append(bl.groups, g)
	}
}

// overtakenGroup returns the group of a new or returned message if later ones of that group are already set aside.
func (bl *backlog) overtakenGroup(d *Delivery) *heldGroup {
	for _, g := range bl.groups {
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

// restoreAside returns all messages that are set aside for a consumer to the waiting list. It merges the groups in
// order, which takes one pass over that list and keeps the pages full.
func (bl *backlog) restoreAside(c *consumer) {
	var groups []*heldGroup
	for _, g := range bl.groups {
		if g.consumer == c {
			groups = append(groups, g)
		}
	}
	if len(groups) == 0 {
		return
	}
	for _, s := range bl.q.consumers.selective() {
		s.restart()
	}
	byFirst := func(a, b *heldGroup) int { return deliveryOrder(a.aside.first(), b.aside.first()) }
	slices.SortFunc(groups, byFirst)
	for len(groups) > 0 {
		g := groups[0]
		bl.restore(g.aside.first())
		groups = slices.Delete(groups, 0, 1)
		if g.aside.count > 0 {
			at, _ := slices.BinarySearchFunc(groups, g, byFirst)
			groups = slices.Insert(groups, at, g)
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
	for _, g := range dp.q.backlog.groupsWithAside() {
		d := g.aside.first()
		if d.page == nil && (before == nil || deliveryOrder(d, before) < 0) && g.deliverable() {
			first = g
			before = d
		}
	}
	if first != nil {
		dp.handOverUnlessExpired(before, first.consumer)
	}
	return first != nil
}
