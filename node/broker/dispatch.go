package broker

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/drops"
)

// minBlocked is how many bytes of messages may always wait in the consumers' blocked lists, however small the paging
// window is.
const minBlocked = 64 << 10

// A dispatcher chooses the consumer for each message. Other parts call update after a change to the queue. update calls
// dispatch, which runs deliver for the messages in memory and loads more; handOver passes one message to a consumer.
//
// A message of a group can wait in two more places. It is blocked, in its consumer's list, while that consumer has no
// credit. It is set aside, in its group's list, while the group may get no further message (see heldGroup.atLimit).
type dispatcher struct {
	q      *queue
	turn   uint64                 // of the consumer that was chosen last; above the serial of any consumer
	groups map[uint32][]*consumer // the consumers that message groups are assigned to, by groupOf bucket
}

func newDispatcher(q *queue) dispatcher { return dispatcher{q: q, turn: 1 << 63} }

func (dp *dispatcher) end() { dp.groups = nil }

// dispatch delivers waiting messages until no consumer with credit can take one.
func (dp *dispatcher) dispatch() {
	next := dp.deliver()
	if dp.q.pager.pageCount() > 0 {
		dp.q.loader.fetch(next)
	}
}

// deliver is dispatch for the messages in memory. If it stops at a placeholder, which stands for messages that are
// paged out to the journal, it returns that placeholder.
func (dp *dispatcher) deliver() *Delivery {
	q := dp.q
	var now time.Time
	for q.consumers.withCredit() > 0 && q.backlog.ready().count+q.backlog.asideCount() > 0 {
		d := dp.candidate()
		if dp.resumeGroup(d) { // a message that was set aside came before d, or d is nil
			continue
		}
		if d == nil || d.page != nil {
			return d
		}
		if !d.Message.Expires.IsZero() {
			if now.IsZero() {
				now = time.Now()
			}
			if d.Message.expired(now) {
				q.backlog.evict(d, drops.Expired)
				continue
			}
		}
		switch c := dp.choose(d); {
		case c == nil:
			return nil
		case c.credit == 0 || d.Message.Group != "" && c.options.revoked():
			if blocked := q.backlog.block(d, c); q.entry != nil && blocked > max(q.pager.window(), minBlocked) {
				// Scanning consumers skip such messages instead of blocking them, so the messages can be paged out.
				for _, other := range q.consumers.active() {
					q.consumers.startScan(other)
				}
			}
		case c.blockingGroup(d) != nil:
			q.backlog.setAside(d, c.blockingGroup(d))
		default:
			q.loader.delivered(d.charge.size)
			q.backlog.take(d)
			dp.handOver(d, c)
		}
	}
	return nil
}

// candidate returns the first waiting message that a consumer with credit accepts. A selective consumer is one with a
// scan, with which it skips the messages that it cannot take. Any other consumer takes the head of the queue.
func (dp *dispatcher) candidate() (first *Delivery) {
	unselective := dp.q.consumers.withCredit()
	for _, s := range dp.q.consumers.selective() {
		s.match = nil
		if s.consumer.credit == 0 {
			continue
		}
		unselective--
		if s.consumer.standsBy() {
			continue
		}
		s.search()
		if s.match != nil && (first == nil || deliveryOrder(s.match, first) < 0) {
			first = s.match
		}
	}
	switch {
	case dp.q.options.firstOnly && dp.q.consumers.active()[0].scan != nil:
		return dp.q.consumers.active()[0].scan.match
	case unselective > 0:
		return dp.q.backlog.ready().first()
	}
	return first
}

// standsBy reports whether the queue has a single active consumer (firstOnly), and c is another one. A search for a
// standby consumer would load pages needlessly.
func (c *consumer) standsBy() bool {
	return c.queue.options.firstOnly && c != c.queue.consumers.active()[0]
}

// choose returns the consumer that the message's group is assigned to, even if that consumer has no credit. Otherwise
// it chooses round-robin among the highest-priority consumers that have credit and accept the message, and assigns the
// group to that consumer. It returns nil if no consumer qualifies.
func (dp *dispatcher) choose(d *Delivery) *consumer {
	if c := dp.groupConsumer(d); c != nil {
		return c
	}
	credited := dp.q.consumers.ranking()
	var best *ranked[*consumer]
	for i := range credited {
		entry := &credited[i]
		c := entry.item
		if c.scan != nil && c.scan.match != d || c.standsBy() || c.options.revoked() {
			continue
		}
		if best == nil || entry.rank.compare(best.rank) < 0 {
			best = entry
		}
		if i == 0 || dp.q.options.firstOnly { // no other is better
			break
		}
	}
	if best == nil {
		return nil
	}
	c := best.item
	dp.turn++
	c.turn = dp.turn
	dp.q.consumers.rank(c)
	dp.assignGroup(d, c)
	return c
}

// assignGroup gives a consumer the later messages of d's group, if d has one.
func (dp *dispatcher) assignGroup(d *Delivery, c *consumer) {
	if group := d.Message.Group; group != "" && !dp.q.options.firstOnly {
		if dp.groups == nil {
			dp.groups = map[uint32][]*consumer{}
		}
		bucket := groupOf(group)
		dp.groups[bucket] = append(dp.groups[bucket], c)
		c.buckets = append(c.buckets, bucket)
	}
}

// groupConsumer returns the consumer that the message's group is assigned to, if any. A group gets an additional
// consumer for messages that the selectors of its current consumers reject; those messages would otherwise never be
// delivered.
func (dp *dispatcher) groupConsumer(d *Delivery) *consumer {
	if d.Message.Group == "" || len(dp.groups) == 0 {
		return nil
	}
	for _, c := range dp.groups[groupOf(d.Message.Group)] {
		if c.wants(d) {
			return c
		}
	}
	return nil
}

// releaseGroups unassigns a consumer's message groups, so that other consumers can take them.
func (dp *dispatcher) releaseGroups(c *consumer, kept func(bucket uint32) bool) {
	released := false
	c.buckets = slices.DeleteFunc(c.buckets, func(bucket uint32) bool {
		if kept(bucket) {
			return false
		}
		released = true
		dp.groups[bucket] = slices.DeleteFunc(dp.groups[bucket], func(holder *consumer) bool { return holder == c })
		if len(dp.groups[bucket]) == 0 {
			delete(dp.groups, bucket)
		}
		return true
	})
	for _, s := range dp.q.consumers.selective() {
		if released && s.yielded {
			s.restart()
		}
	}
}

// groupOf hashes a group into one of 1024 buckets, which bounds the memory for groups.
func groupOf(group string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(group))
	return h.Sum32() % 1024
}

// unblock delivers the messages in a consumer's blocked list, as far as its credit allows.
func (dp *dispatcher) unblock(c *consumer) {
	for d := c.blocked.first(); d != nil && c.credit > 0 && !c.options.revoked(); d = c.blocked.first() {
		if dp.resumeGroup(d) {
			continue
		}
		if g := c.blockingGroup(d); g != nil {
			dp.q.backlog.setAside(d, g)
		} else {
			dp.handOverUnlessExpired(d, c)
		}
	}
}

func (dp *dispatcher) handOverUnlessExpired(d *Delivery, c *consumer) {
	dp.q.backlog.take(d)
	if d.Message.Expires.IsZero() || !d.Message.expired(time.Now()) {
		dp.handOver(d, c)
	} else {
		dp.q.capacity.discard(d, drops.Expired)
	}
}

// update delivers waiting messages as far as credit allows, drops the oldest messages of an overfull ring queue, and
// notifies the browsers.
func (dp *dispatcher) update() {
	q := dp.q
	if q.consumers.withCredit() > 0 {
		dp.dispatch()
	}
	if q.options.ringSize > 0 {
		for q.backlog.count() > q.options.ringSize || q.backlog.count() > 1 && q.capacity.overfull() {
			q.backlog.evict(q.backlog.oldest(), drops.Replaced)
		}
	}
	q.browsers.notify()
}

// handOver delivers d to c and spends one credit. It drops the message instead if the consumer's guard forbids it.
func (dp *dispatcher) handOver(d *Delivery, c *consumer) {
	if c.forbids(d) {
		dp.q.losses.denied(c.options.Guard, &d.Message.To, dp.q.resources.syntax)
		dp.q.capacity.discard(d, drops.NotAuthorized)
		return
	}
	if d.Again && !d.Message.Repeated && dp.q.deliversOnce(d) { // a consumer held it when the node ended
		dp.q.failed.addParked(d)
		return
	}
	dp.q.consumers.spend(c, 1)
	dp.q.unacked.assign(d, c)
}
