package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/ledger"
	"github.com/hyroute/hyroute/runtime/internal/pool"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// deliveries tracks the messages that were handed to listeners and are not yet acknowledged or refused.
type deliveries struct {
	*env
	onAccepted func(peer address.Address) // called when a listener has accepted a message of another runtime

	last     uint64 // most recent delivery ID
	open     ledger.Ledger[*delivery]
	counted  int                     // number of open deliveries that count towards Numbers.Handed
	backlogs map[address.Address]int // those deliveries by listener; nil unless a listener may be near its limit
	changes  snapshot.List
	spare    pool.Spare[*delivery]
	pooled   pool.Pool[*Deliver]
	receipts []session.Receipt // scratch buffer for the taken method
}

// delivery is a message that a listener has not yet acknowledged. One of message, json and receipt is set, for a local
// message, a plain message or a session message.
type delivery struct {
	id       uint64
	message  *message
	json     uint64
	receipt  session.Receipt
	peer     address.Address // the runtime that sent a session message
	listener address.Address
}

func (d *delivery) number() uint64 { return d.id }

// counts reports whether the delivery counts towards Numbers.Handed. Session messages do not, because their session's
// window already limits them.
func (d *delivery) counts() bool { return d.message != nil || d.json != 0 }

func (ds *deliveries) beginStep() { ds.pooled.Reset() }

// full reports whether the listener for the address to has no room for another local or plain message. A response does
// not wait in the listener's queue, so only the total limit applies to it.
func (ds *deliveries) full(to address.Address, response bool) bool {
	switch {
	case ds.counted >= totalHandedFactor*ds.numbers.Handed:
		return true
	case ds.counted < ds.numbers.Handed || response:
		return false
	case ds.backlogs == nil:
		ds.backlogs = map[address.Address]int{}
		for _, d := range ds.open.Values() {
			if d.counts() {
				ds.backlogs[d.listener]++
			}
		}
	}
	return ds.backlogs[ds.resolver.Listener(to)] >= ds.numbers.Handed
}

// count updates the counters for a local or plain delivery that starts (sign +1) or ends (sign -1).
func (ds *deliveries) count(d *delivery, sign int) {
	ds.counted += sign
	switch {
	case ds.backlogs == nil:
	case ds.counted < ds.numbers.Handed/2:
		ds.backlogs = nil
	case ds.backlogs[d.listener]+sign == 0:
		delete(ds.backlogs, d.listener)
	default:
		ds.backlogs[d.listener] += sign
	}
}

func (ds *deliveries) startLocal(m *message) (id uint64) {
	ds.start(&delivery{message: m}, &Deliver{Msg: m.msg, From: m.from, To: m.to, Path: "local"})
	return ds.last
}

func (ds *deliveries) startPlain(ev *JSONReceived) {
	ds.start(&delivery{json: ev.JSON}, &Deliver{JSON: ev.JSON, From: ev.From, To: ev.To, Path: "relay"})
}

func (ds *deliveries) startSession(a *session.Arrived) {
	ds.start(&delivery{receipt: a.Receipt, peer: a.Peer}, &Deliver{
		Session: a.Receipt.Session, First: a.First, Last: a.Last, From: a.From, To: a.To, Path: pathName(a.Direct),
	})
}

// start opens a delivery and emits its Deliver effect. It copies its arguments into pooled values to avoid allocations.
func (ds *deliveries) start(source *delivery, effect *Deliver) {
	d := ds.spare.Take()
	if d == nil {
		d = new(delivery)
	}
	f := ds.pooled.Lend()
	if f == nil {
		f = ds.pooled.Add(new(Deliver))
	}
	*d = *source
	*f = *effect
	ds.last++
	d.id = ds.last
	f.Delivery = ds.last
	d.listener = ds.resolver.Listener(f.To)
	if d.listener != f.To {
		f.Listener = d.listener
	}
	ds.track(d)
	ds.emit(f)
}

func (ds *deliveries) track(d *delivery) {
	ds.open.Put(d.id, d)
	ds.changes.Mark(d.id, d)
	if d.counts() {
		ds.count(d, +1)
	}
}

// end removes and returns a delivery. It returns nil if the delivery is not open.
func (ds *deliveries) end(id uint64) *delivery {
	d := ds.open.Remove(id)
	if d == nil {
		return nil
	}
	ds.changes.Mark(id, d)
	if d.counts() {
		ds.count(d, -1)
	}
	return d
}

// taken handles the consecutive DeliveryTaken events at the start of events as one batch, and returns their number.
func (ds *deliveries) taken(events []Event) (n int) {
	ds.receipts = ds.receipts[:0]
	for ; n < len(events); n++ {
		ev, ok := events[n].(*DeliveryTaken)
		if !ok {
			break
		}
		d := ds.end(ev.Delivery)
		switch {
		case d == nil:
			continue
		case d.message != nil:
			d.message.listenerAcknowledged()
		case d.json == 0:
			ds.receipts = append(ds.receipts, d.receipt)
			if !ev.Automatic {
				ds.onAccepted(d.peer)
			}
		}
		ds.spare.Give(d)
	}
	ds.sessions.Taken(ds.receipts...)
	return n
}

func (ds *deliveries) refused(ev *DeliveryRefused) {
	switch d := ds.end(ev.Delivery); {
	case d == nil:
	case d.message != nil:
		d.message.listenerRefused(ev.Reason)
	case d.json != 0:
		ds.emit(&Discard{JSON: d.json, Reason: ev.Reason})
	default:
		ds.sessions.Refuse(d.receipt, refusalCode(ev.Reason))
	}
}

// listenerFailed is the only reason of a refusal that comes after a listener has got the message.
const listenerFailed = "listener-failed"

func refusalCode(reason string) uint8 {
	switch reason {
	case "no-listener":
		return session.RefuseNoListener
	case "moved":
		return session.RefuseMoved
	case "refused":
		return session.RefuseForbidden
	case listenerFailed:
		return session.RefuseFailed
	}
	return session.RefuseUnsupported
}

func (ds *deliveries) restarted() {
	ds.open = ledger.Ledger[*delivery]{}
	ds.counted = 0
	ds.backlogs = nil
}

func (ds *deliveries) snapshotCounter(c *snapshot.Codec) { c.Uint64(&ds.last) }

func (ds *deliveries) snapshot(c *snapshot.Codec, o *outbox) {
	all := func() []*delivery { return sorted(ds.open.Values()) }
	key := func(d *delivery) uint64 { return keyIf(ds.open.Get(d.id) == d, d.id) }
	snapshot.Entries(c, &ds.changes, ds.open.Len(), all, key, func(d *delivery) {
		if c.Reading() {
			d = &delivery{}
		}
		c.Uint64(&d.id)
		o.snapshotRef(c, &d.message)
		c.Uint64(&d.json)
		snapshotReceipt(c, &d.receipt)
		if c.Since(8) && d.counts() {
			c.Address(&d.listener)
		}
		if c.Since(20) {
			c.Address(&d.peer)
		}
		if c.Reading() {
			ds.track(d)
		}
	})
}
