package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/ledger"
	"github.com/hyroute/hyroute/runtime/pool"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// deliveries tracks the messages that were handed to listeners and are not yet acknowledged or refused.
type deliveries struct {
	*env

	last     uint64 // most recent delivery ID
	open     ledger.Ledger[*delivery]
	counted  int                     // number of open deliveries that count towards Numbers.Handed
	backlogs map[address.Address]int // counted, per listener; nil unless a listener may be near its limit
	spare    pool.Spare[*delivery]
	lent     pool.Pool[*Deliver]
	receipts []session.Receipt // scratch buffer for the taken method
}

// delivery is a message that a listener has not yet acknowledged. One of message, json and receipt is set, for a local
// message, a plain message or a session message.
type delivery struct {
	id       uint64
	message  *message
	json     uint64
	receipt  session.Receipt
	listener address.Address
}

func (d *delivery) number() uint64 { return d.id }

// counts reports whether the delivery counts towards Numbers.Handed. Session messages do not, because their session's
// window already limits them.
func (d *delivery) counts() bool { return d.message != nil || d.json != 0 }

func (t *deliveries) beginStep() { t.lent.Reset() }

// full reports whether the listener for the address to has no room for another local or plain message. A response does
// not wait in the listener's queue, so only the total limit applies to it.
func (t *deliveries) full(to address.Address, response bool) bool {
	switch {
	case t.counted >= totalHandedFactor*t.numbers.Handed:
		return true
	case t.counted < t.numbers.Handed || response:
		return false
	case t.backlogs == nil:
		t.backlogs = map[address.Address]int{}
		for _, d := range t.open.Values() {
			if d.counts() {
				t.backlogs[d.listener]++
			}
		}
	}
	return t.backlogs[t.resolver.Listener(to)] >= t.numbers.Handed
}

// count updates the counters for a local or plain delivery that starts (sign +1) or ends (sign -1).
func (t *deliveries) count(d *delivery, sign int) {
	t.counted += sign
	switch {
	case t.backlogs == nil:
	case t.counted < t.numbers.Handed/2:
		t.backlogs = nil
	case t.backlogs[d.listener]+sign == 0:
		delete(t.backlogs, d.listener)
	default:
		t.backlogs[d.listener] += sign
	}
}

func (t *deliveries) startLocal(m *message) (id uint64) {
	t.start(&delivery{message: m}, &Deliver{Msg: m.msg, From: m.from, To: m.to, Path: "local"})
	return t.last
}

func (t *deliveries) startPlain(ev *JSONReceived) {
	t.start(&delivery{json: ev.JSON}, &Deliver{JSON: ev.JSON, From: ev.From, To: ev.To, Path: "relay"})
}

func (t *deliveries) startSession(a *session.Arrived) {
	t.start(&delivery{receipt: a.Receipt}, &Deliver{
		Session: a.Receipt.Session, First: a.First, Last: a.Last, From: a.From, To: a.To, Path: pathName(a.Direct),
	})
}

// start opens a delivery and emits its Deliver effect. It copies its arguments into pooled values to avoid allocations.
func (t *deliveries) start(source *delivery, effect *Deliver) {
	d := t.spare.Take()
	if d == nil {
		d = new(delivery)
	}
	f := t.lent.Lend()
	if f == nil {
		f = t.lent.Add(new(Deliver))
	}
	*d = *source
	*f = *effect
	t.last++
	d.id = t.last
	f.Delivery = t.last
	d.listener = t.resolver.Listener(f.To)
	if d.listener != f.To {
		f.Listener = d.listener
	}
	t.track(d)
	t.emit(f)
}

func (t *deliveries) track(d *delivery) {
	t.open.Put(d.id, d)
	if d.counts() {
		t.count(d, +1)
	}
}

// end removes and returns a delivery. It returns nil if the delivery is not open.
func (t *deliveries) end(id uint64) *delivery {
	d := t.open.Remove(id)
	if d != nil && d.counts() {
		t.count(d, -1)
	}
	return d
}

// taken handles the consecutive DeliveryTaken events at the start of events as one batch, and returns their number.
func (t *deliveries) taken(events []Event) (n int) {
	t.receipts = t.receipts[:0]
	for ; n < len(events); n++ {
		ev, ok := events[n].(*DeliveryTaken)
		if !ok {
			break
		}
		d := t.end(ev.Delivery)
		switch {
		case d == nil:
			continue
		case d.message != nil:
			d.message.listenerTook()
		case d.json == 0:
			t.receipts = append(t.receipts, d.receipt)
		}
		t.spare.Give(d)
	}
	t.sessions.Taken(t.receipts...)
	return n
}

func (t *deliveries) refused(ev *DeliveryRefused) {
	switch d := t.end(ev.Delivery); {
	case d == nil:
	case d.message != nil:
		d.message.listenerRefused(ev.Reason)
	case d.json != 0:
		t.emit(&Discard{JSON: d.json, Reason: ev.Reason})
	default:
		t.sessions.Refuse(d.receipt, refusalCode(ev.Reason))
	}
}

func refusalCode(reason string) uint8 {
	switch reason {
	case "no-listener":
		return session.RefuseNoListener
	case "refused":
		return session.RefuseForbidden
	}
	return session.RefuseUnsupported
}

func (t *deliveries) restarted() {
	t.open = ledger.Ledger[*delivery]{}
	t.counted = 0
	t.backlogs = nil
}

func (t *deliveries) snapshotCounter(c *snapshot.Codec) { c.Uint64(&t.last) }

func (t *deliveries) snapshot(c *snapshot.Codec, o *outbox) {
	snapshotEach(c, sorted(t.open.Values()), func(d *delivery) {
		c.Uint64(&d.id)
		o.snapshotRef(c, &d.message)
		c.Uint64(&d.json)
		snapshotReceipt(c, &d.receipt)
		if c.Since(8) && d.counts() {
			c.Address(&d.listener)
		}
		if c.Reading() {
			t.track(d)
		}
	})
}
