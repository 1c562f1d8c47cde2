package events

import (
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	laggardUser = "audit"
	noticeType  = "events.missed"
)

var jobs = address.Destination{Routing: address.Anycast, Name: "jobs"}

// A habit is how a laggard consumes.
type habit string

const (
	away        habit = "is away"
	noCredit    habit = "grants no credit"
	neverAcks   habit = "reads without acknowledging"
	failsAlways habit = "returns what it reads"
	slow        habit = "reads one event in a tick"
	reads       habit = "reads"
)

var habits = []habit{away, noCredit, neverAcks, neverAcks, failsAlways, slow, reads}

// A receipt is a delivery, with the time at which the broker handed it out.
type receipt struct {
	*broker.Delivery
	at time.Time
}

// A laggard is a second durable subscriber, which gets stuck in several ways, and so fills its subscription.
type laggard struct {
	habit    habit
	queue    broker.Queue
	consumer broker.Consumer // nil while it is away
	received chan receipt

	seen    map[string]bool // by ID
	events  []published     // without repeats
	notices []published
}

func (l *laggard) Deliver(d *broker.Delivery) { l.received <- receipt{d, time.Now()} }

// subscribe is for each new owner, before that publishes.
func (l *laggard) subscribe(b *broker.Memory, settings broker.Settings) {
	l.queue, l.consumer = must(b.Subscription(broker.ID{Name: "laggard"}, settings)), nil
	l.queue.Bind(broker.Binding{Filter: allEvents, Pattern: true, QoS: 1, Guard: &broker.Scope{User: laggardUser}})
	l.adopt(l.habit)
}

// adopt reconnects with a habit.
func (l *laggard) adopt(h habit) {
	if l.consumer != nil {
		l.consumer.Close()
	}
	l.habit, l.consumer, l.received = h, nil, make(chan receipt, 1<<12)
	if h == away {
		return
	}
	l.consumer = must(l.queue.Consume(l, broker.ConsumerOptions{NoBackoff: true}))
	if h == neverAcks || h == reads {
		l.consumer.Grant(1 << 30)
	}
}

// read handles the deliveries of one tick. Like every protocol, it passes on only what is stored.
func (l *laggard) read(sync func() error) {
	if l.habit == slow || l.habit == failsAlways {
		l.consumer.Grant(1)
	}
	for range len(l.received) {
		d := <-l.received
		must(0, sync())
		d.Seen()
		l.note(d)
		switch l.habit {
		case slow, reads:
			d.Accept()
		case failsAlways:
			d.Return(true)
		}
	}
}

func (l *laggard) note(d receipt) {
	e := decode(d.Message)
	e.handed = d.at
	switch {
	case l.seen[e.ID]:
	case e.Type == noticeType:
		l.notices = append(l.notices, e)
	default:
		l.events = append(l.events, e)
	}
	l.seen[e.ID] = true
}

// compare checks the notices against all events. Each loss needs a notice on its topic that was handed out after the
// loss and after all earlier events, so that a subscriber which then reads the state afresh is up to date.
func (l *laggard) compare(all []published, tally map[string]int) error {
	missed := map[int64]published{}
	for _, e := range all {
		if l.seen[e.ID] {
			continue
		}
		missed[e.Sequence] = e
		if !l.toldOf(e) {
			return fmt.Errorf("the laggard was not told that it missed %+v; its notices are %+v", e, l.notices)
		}
	}
	for _, n := range l.notices {
		if e, found := missed[n.Sequence]; !found || e.Type != n.Data.Type || e.topic != n.topic {
			return fmt.Errorf("the notice %+v stands for no missed event", n)
		}
	}
	tally["missed"] += len(missed)
	tally["notices"] += len(l.notices)
	return nil
}

func (l *laggard) toldOf(missed published) bool {
	var previous int64 // the sequence of the last earlier event that it got
	for _, e := range l.events {
		if e.Sequence < missed.Sequence {
			previous = max(previous, e.Sequence)
		}
	}
	for _, n := range l.notices {
		inPlace := previous < n.Sequence && n.Sequence <= missed.Sequence
		if n.topic == missed.topic && inPlace && !n.handed.Before(missed.Timestamp) {
			return true
		}
	}
	return false
}

// stickGroup fills the laggard's storage quota with a message group that its consumer never acknowledges.
func stickGroup(b *broker.Memory) {
	must(0, b.Create(broker.Address{Destination: jobs}))
	for range 32 {
		// Refusals are expected, at the quota and on a full disk.
		_ = b.Stage(&broker.Message{To: jobs, User: laggardUser, Group: "stuck", QoS: 1})
	}
	stuck := &laggard{queue: must(b.Queue(jobs))}
	stuck.adopt(neverAcks)
}
