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
	stuckBytes int // its part of consumerGroups.stuckBytes

	ageSlot, unreadSlot      slot // in asideGroups
	loadedSlot, pagedOutSlot slot // in consumerGroups
}

// consumerGroups is what a consumer knows of its message groups.
type consumerGroups struct {
	groups map[string]*heldGroup // by groupKey
	// loaded and pagedOut have the groups that are below their limit and have messages set aside, by the first of those,
	// which is in memory or on disk.
	loaded, pagedOut ranking[*heldGroup]
	buckets          []uint32       // those that dispatcher.groups assigns to it
	pausedIn         map[uint32]int // the number of paused groups, by groupOf bucket
	stuckBytes       int            // held of the groups that are at their limit and have messages set aside
	resumeSlot       slot           // in asideGroups.credited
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
	g.review()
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
	if c.pausedIn == nil {
		c.pausedIn = map[uint32]int{}
	}
	bucket := groupOf(key)
	c.pausedIn[bucket]++
	g.pause = time.AfterFunc(pause, func() {
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		g.pause = nil
		if c.pausedIn[bucket]--; c.pausedIn[bucket] == 0 {
			delete(c.pausedIn, bucket)
		}
		g.review()
		c.queue.dispatcher.update()
	})
	g.review()
}

// review follows any change of the group, and brings its consumerGroups up to date.
func (g *heldGroup) review() {
	c := g.consumer
	c.stuckBytes -= g.stuckBytes
	g.stuckBytes = 0
	switch first := g.aside.first(); {
	case first == nil || g.atLimit():
		c.loaded.remove(&g.loadedSlot)
		c.pagedOut.remove(&g.pagedOutSlot)
		if first != nil {
			g.stuckBytes = g.heldBytes
		}
	case first.page == nil:
		c.loaded.set(g, &g.loadedSlot, deliveryRank(first))
		c.pagedOut.remove(&g.pagedOutSlot)
	default:
		c.pagedOut.set(g, &g.pagedOutSlot, deliveryRank(first))
		c.loaded.remove(&g.loadedSlot)
	}
	c.stuckBytes += g.stuckBytes
	if g.held+g.aside.count == 0 && g.pause == nil {
		delete(c.groups, g.key)
	}
	c.reviewResuming()
}

// reviewResuming follows a change of the consumer's credit or groups.
func (c *consumer) reviewResuming() {
	switch all := c.queue.backlog.groupsAside(); {
	case c.credit > 0 && len(c.loaded)+len(c.pagedOut) > 0:
		all.credited.set(c, &c.resumeSlot, rank{minor: c.serial})
	case c.resumeSlot != 0:
		all.credited.remove(&c.resumeSlot)
	}
}

// atLimit reports whether the consumer must settle one of the group's messages, or wait for a pause, before it gets
// another. Unsettled messages cannot be paged out, so the consumer's groups share the queue's window as a size limit.
// A group that has messages set aside notices a change of its share at its next review.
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

// firstDeliverable returns the first of the loaded or pagedOut groups of which the consumer could take a message now.
func (c *consumer) firstDeliverable(groups ranking[*heldGroup]) *heldGroup {
	if len(groups) == 0 || c.credit == 0 || c.options.revoked() {
		return nil
	}
	return groups[0].item
}

// wantedPage returns a placeholder that must be loaded before the consumer can get a group's next message, if any.
func (c *consumer) wantedPage() *Delivery {
	if g := c.firstDeliverable(c.pagedOut); g != nil {
		return g.aside.first()
	}
	return nil
}

// groupsWithAside returns all groups of the consumer that have messages set aside.
func (c *consumer) groupsWithAside() (all []*heldGroup) {
	for _, g := range c.groups {
		if g.aside.count > 0 {
			all = append(all, g)
		}
	}
	return all
}

// groupsBelowLimit returns those of groupsWithAside that wait only for credit or for the disk.
func (c *consumer) groupsBelowLimit() (all []*heldGroup) {
	for _, entry := range slices.Concat(c.loaded, c.pagedOut) {
		all = append(all, entry.item)
	}
	return all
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
func (c *consumer) activeBytes() int { return c.heldBytes - c.stuckBytes }
