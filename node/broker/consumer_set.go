package broker

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A consumerSet holds a queue's consumers, and ranks those with credit.
type consumerSet struct {
	q         *queue
	attached  []*consumer        // the consumers that are not suspended, highest priority first
	members   map[*consumer]bool // all consumers, including suspended ones
	scans     []*scan            // the scans of the attached consumers that do not take every message
	credited  ranking[*consumer] // those with credit, by priority and then by turn
	exclusive bool
}

func newConsumerSet(q *queue) consumerSet { return consumerSet{q: q} }

func (cs *consumerSet) active() []*consumer { return cs.attached }
func (cs *consumerSet) selective() []*scan  { return cs.scans }
func (cs *consumerSet) count() int          { return len(cs.members) }
func (cs *consumerSet) withCredit() int     { return len(cs.credited) }

// ranking returns the consumers with credit. The first has the next turn.
func (cs *consumerSet) ranking() ranking[*consumer] { return cs.credited }

func (cs *consumerSet) all() iter.Seq[*consumer] { return maps.Keys(cs.members) }

func (cs *consumerSet) add(r Receiver, o ConsumerOptions) (*consumer, error) {
	q := cs.q
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return nil, ErrNoAddress
	}
	if limit := q.options.limit; cs.exclusive || o.Exclusive && cs.count() > 0 || limit > 0 && cs.count() >= limit {
		return nil, ErrExclusive
	}
	// The queue needs a consumer to free its memory, so the first one is refused only if its selector is large.
	force := cs.count() == 0 && o.Selector.Size() <= queueOverhead
	_, err := q.resources.admission.Admit(journal.Request{
		Kind: budget.Clients, Memory: o.cost(), Held: cs.count() * o.cost(), BeyondBudget: force,
	})
	if err != nil {
		return nil, err
	}
	if cs.members == nil {
		cs.members = map[*consumer]bool{}
	}
	q.lastNumber++
	c := &consumer{queue: q, serial: q.lastNumber, receiver: r, options: o}
	if o.selective() {
		c.scan = &scan{consumer: c}
	}
	cs.exclusive = o.Exclusive
	cs.members[c] = true
	cs.attach(c)
	return c, nil
}

func (cs *consumerSet) remove(c *consumer) {
	c.closed = true
	delete(cs.members, c)
	cs.q.resources.budget.Release(budget.Clients, c.options.cost())
	cs.detach(c)
	cs.exclusive = cs.exclusive && !c.options.Exclusive
}

// end closes the consumers of a deleted queue, and drops their unsettled messages.
func (cs *consumerSet) end() {
	for c := range cs.members {
		cs.spend(c, c.credit)
		c.buckets = nil
		c.closed = true
		cs.q.resources.budget.Release(budget.Clients, c.options.cost())
		for d := c.held.first(); d != nil; d = c.held.first() {
			cs.q.unacked.takeBack(d)
			cs.q.capacity.discard(d, drops.Deleted)
		}
	}
	for _, c := range cs.attached {
		NotifyEnd(c.receiver, ErrNoAddress)
	}
	cs.attached = nil
	cs.members = nil
	cs.scans = nil
}

func (cs *consumerSet) grant(c *consumer, credit int) {
	c.credit += credit
	if c.credit == credit {
		cs.rank(c)
		c.reviewResuming()
	}
}

// rank puts a consumer that has credit at its place among the others. One that was never chosen comes first.
func (cs *consumerSet) rank(c *consumer) {
	cs.credited.set(c, &c.creditSlot, rank{^int64(c.options.Priority), cmp.Or(c.turn, c.serial)})
}

func (cs *consumerSet) attach(c *consumer) {
	at := len(cs.attached)
	for at > 0 && cs.attached[at-1].options.Priority < c.options.Priority {
		at--
	}
	if cs.q.options.firstOnly && at == 0 && len(cs.attached) > 0 {
		cs.q.backlog.restoreAside(cs.attached[0].groupsWithAside())
	}
	cs.attached = slices.Insert(cs.attached, at, c)
	if c.scan != nil {
		cs.scans = append(cs.scans, c.scan)
	}
}

// detach stops dispatching to a consumer. It revokes the consumer's credit, unassigns its groups, and makes the
// messages that were reserved for it available to other consumers.
func (cs *consumerSet) detach(c *consumer) {
	i := slices.Index(cs.attached, c)
	if i < 0 {
		return
	}
	cs.attached = slices.Delete(cs.attached, i, i+1)
	if c.scan != nil {
		cs.scans = slices.DeleteFunc(cs.scans, func(s *scan) bool { return s == c.scan })
		c.scan.restart()
	}
	cs.release(c, func(uint32) bool { return false }, c.groupsWithAside())
}

// release is the part of detach that frees a consumer's credit and groups, except the groups in the kept buckets.
// restored must include the other groups that have messages set aside.
func (cs *consumerSet) release(c *consumer, kept func(bucket uint32) bool, restored []*heldGroup) {
	cs.spend(c, c.credit)
	cs.q.dispatcher.releaseGroups(c, kept)
	cs.q.backlog.restoreAside(restored)
	for d := c.blocked.last(); d != nil; d = c.blocked.last() {
		cs.q.backlog.unlink(d)
		cs.q.backlog.link(d)
	}
}

func (cs *consumerSet) spend(c *consumer, credit int) int {
	c.credit -= credit
	if c.credit == 0 && credit > 0 {
		cs.credited.remove(&c.creditSlot)
		c.reviewResuming()
	}
	return credit
}

// heldBy returns the extra room for a sender that also consumes from this queue: as much as it holds unacknowledged.
// Without that room, a handler that sends before it acknowledges would deadlock on a full queue. The room is capped at
// the queue's limits, to stop a client that never acknowledges.
func (cs *consumerSet) heldBy(origin string, s *Settings) (own allowance) {
	for _, c := range cs.attached {
		if origin != "" && c.options.Origin == origin {
			own.messages += c.held.count
			own.bytes += c.heldBytes
		}
	}
	return allowance{min(own.messages, s.Messages), min(own.bytes, s.Bytes)}
}

// startScan gives a consumer a scan, unless it has one, so that it can skip messages.
func (cs *consumerSet) startScan(c *consumer) {
	if c.scan == nil {
		c.scan = (&scan{consumer: c})
		if !c.suspended {
			cs.scans = append(cs.scans, c.scan)
		}
	}
}

// hasOther reports whether a consumer other than the one that holds d could receive the message.
func (cs *consumerSet) hasOther(d *Delivery) bool {
	if cs.q.options.firstOnly || d.Message.Group != "" {
		return false
	}
	return slices.ContainsFunc(cs.attached, func(c *consumer) bool { return c != d.consumer && c.wants(d) })
}
