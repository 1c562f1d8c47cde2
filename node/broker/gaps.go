package broker

import (
	"math"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// A subscription without room for one of the node's events loses the event, so that it does not delay other
// subscriptions. In place of the event it gets a notice, which may exceed its limits. The notice is an ordinary
// message, so every protocol delivers and stores it.

// MissedEvents is the Type of a notice. It is part of the stored format.
const MissedEvents = "events.missed"

// Events come in batches, which would overflow a small limit however fast the consumer is. A subscription with a
// consumer therefore accepts up to burstEvents events beyond its limits, for up to burstTime after it became full.
const (
	burstEvents = 1024
	burstTime   = 500 * time.Millisecond
)

// SetNotice sets the function that returns the notice for a missed event. The notice has the event's To and QoS.
func (b *Memory) SetNotice(notice func(missed *Message) *Message) {
	b.resources().notice.Store(&notice)
}

// isEvent reports whether a message is an event or a notice. Clients cannot send to the topics of events.
func isEvent(m *Message, s address.Syntax) bool { return s.HiddenWords(m.To.Name) > 1 }

func isNotice(m *Message, s address.Syntax) bool { return m.Type == MissedEvents && isEvent(m, s) }

// A burst counts the events that a full subscription has accepted beyond its limits.
type burst struct {
	began  time.Time
	events int
}

// gaps ensures that each event that a subscription misses is followed by a notice. One notice covers a topic's losses
// until a consumer gets the notice or a later event finds room. A queue that never had an event has a nil *gaps.
type gaps struct {
	q         *queue
	lastEvent uint64            // the sequence number of the last accepted event
	unread    map[string]uint64 // by topic: the number of the last notice, until it is delivered or dropped
	// overLimit is set once a notice has exceeded the limits. Further notices are withheld until a message leaves the
	// queue, because a consumer that never acknowledges could otherwise accumulate them without bound.
	overLimit bool
	withheld  []*Delivery
}

func (q *queue) eventGaps() *gaps {
	if q.gaps == nil {
		q.gaps = &gaps{q: q}
	}
	return q.gaps
}

// offer adds an event, or returns why the subscription missed it. The publisher has reserved the event's memory and
// disk space.
func (g *gaps) offer(p *placement) error {
	err := g.checkRoom(p)
	if err == nil {
		p.limits.burst = nil
	} else if !g.extendBurst(p.limits) {
		g.notify(p)
		return err
	}
	g.deliverWithheld()
	p.force()
	g.lastEvent = g.q.lastNumber
	return nil
}

func (g *gaps) checkRoom(p *placement) error {
	q := g.q
	exceeded := q.capacity.exceeded(p.limits, allowance{}, p.message)
	if exceeded != withinLimits || p.exceedsUnpaged() {
		return ErrFull
	}
	r := p.request()
	if p.stored() { // a stored message is paged out at once if memory is short
		r.Memory = descriptorCost
		r.Held = q.capacity.memory()
	}
	r.Disk = 0
	if _, err := q.resources.admission.Admit(r); err != nil {
		return err
	}
	q.resources.budget.Release(budget.Messages, r.Memory)
	return nil
}

// extendBurst counts one more event beyond the limits, and reports whether the subscription may accept it.
func (g *gaps) extendBurst(limits *limitCounter) bool {
	if len(g.q.consumers.active()) == 0 {
		return false
	}
	if limits.burst == nil || limits.messages == 0 { // a consumer that keeps up starts a new burst each time
		limits.burst = &burst{began: time.Now()}
	}
	limits.burst.events++
	return limits.burst.events <= burstEvents && time.Since(limits.burst.began) < burstTime
}

// notify adds a notice for a missed event, unless an earlier one covers it.
func (g *gaps) notify(missed *placement) {
	q := g.q
	notice := g.q.resources.notice.Load()
	if notice == nil || g.unread[missed.message.To.Name] > g.lastEvent {
		return
	}
	p := placement{
		queue: q, message: stampArrival((*notice)(missed.message)), matched: missed.matched, limits: missed.limits,
	}
	g.track(p.message, q.lastNumber+1)
	if g.overLimit {
		g.withhold(&p)
		return
	}
	g.overLimit = true
	p.force()
}

// withhold adds a notice to the backlog in an unlimited backoff, so that it is stored but not yet delivered.
func (g *gaps) withhold(p *placement) {
	q := g.q
	own, _ := p.memory()
	q.resources.budget.Charge(budget.Messages, own)
	q.lastNumber++
	d := &Delivery{Message: p.message, Matched: p.matched, Giver: q, number: q.lastNumber, since: q.lastNumber}
	d.charge = p.charge(q.billing.quotaKeyOf(p.message))
	if p.stored() {
		recordMessage(q.resources.admission.Accepted(), d)
	}
	recordDelivery(q, d, 0)
	q.backlog.backOff(d, math.MaxInt64)
	g.withheld = append(g.withheld, d)
}

// deliverWithheld makes the withheld notices deliverable, so that a later event cannot overtake them.
func (g *gaps) deliverWithheld() {
	for _, d := range g.withheld {
		if d.backoff != nil {
			g.q.backlog.unlink(d)
			g.q.backlog.link(d)
		}
	}
	g.withheld = nil
	g.overLimit = false
}

// track records the sequence number of an event, or of a notice that was not delivered yet.
func (g *gaps) track(m *Message, number uint64) {
	if m.Type != MissedEvents {
		g.lastEvent = max(g.lastEvent, number)
		return
	}
	if g.unread == nil {
		g.unread = map[string]uint64{}
	}
	g.unread[m.To.Name] = max(g.unread[m.To.Name], number)
}

// restore tracks an event or notice that was read from the journal. Calls may come in any order.
func (g *gaps) restore(d *Delivery) {
	if d.Message.Type != MissedEvents || !d.Again {
		g.track(d.Message, d.number)
	}
}

// taken records that a message no longer waits. If the message is a notice, it covers no later loss.
func (g *gaps) taken(number uint64) {
	if g == nil {
		return
	}
	for topic, notice := range g.unread {
		if notice == number {
			delete(g.unread, topic)
		}
	}
}

// left records that a message has left the queue permanently. Its callers may be iterating over the backlog, so the
// withheld notices are released by their timers instead of directly.
func (g *gaps) left(number uint64) {
	if g == nil {
		return
	}
	g.taken(number)
	g.overLimit = false
	g.withheld = slices.DeleteFunc(g.withheld, func(d *Delivery) bool { return d.backoff == nil })
	for _, d := range g.withheld {
		d.backoff.Reset(0)
	}
}
