package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// The functions in this file write a durable broker's journal entries, which a restorer reads. An entry holds the
// result of a decision, so a replay depends on neither the clock nor the configuration.

func recordAddress(t journal.Ticket, p *addressState) {
	if p.entry == nil && !p.Temporary {
		p.entry = t.Add(journal.Address, encodeAddress(p))
	}
}

func encodeAddress(p *addressState) []byte {
	return appendSettings(journal.Encoder{}.Destination(p.Destination), *p.settings)
}

func encodeQueue(q *queue) []byte {
	return appendSettings(appendID(journal.Encoder{}.Destination(q.of), q.id), *q.capacity.settings())
}

// storable reports whether a durable broker stores a queue.
func storable(q *queue) bool {
	return (q.of != (address.Destination{}) || q.id != (ID{})) && !q.of.Temporary && !q.transient
}

func recordQueue(t journal.Ticket, q *queue) {
	if q.entry == nil && storable(q) {
		q.entry = t.Add(journal.Queue, encodeQueue(q))
	}
}

func recordBinding(t journal.Ticket, x *activeBinding) {
	if x.entry == nil && x.queue.entry != nil {
		x.storedScope = appendScope(nil, x.scope())
		x.entry = t.Add(journal.Binding, encodeBinding(x))
	}
}

func encodeBinding(x *activeBinding) []byte {
	data, _ := x.Data.(string)
	e := appendFilter(journal.Encoder{}.Uint(x.queue.entry.ID()), &x.Binding)
	return append(e.Strings(x.NoLocal, x.Selector.String(), data), x.storedScope...)
}

func recordRetained(t journal.Ticket, p *addressState) {
	if r := p.retained; p.entry != nil {
		r.entry = t.Add(journal.Retained, journal.Encoder{}.Uint(p.entry.ID()).Uint(r.share.record(t, r.Message).ID))
	}
}

// record stores a topic message once, however many subscriptions hold it.
func (s *sharedBody) record(t journal.Ticket, m *Message) journal.Ref {
	if s.content.ID == 0 {
		s.content = t.AddPaged(journal.Message, Encoded{m})
	}
	return s.content
}

// A storedDelivery refers to a delivery's entry in the journal, and to that of its message. It owns a reference to the
// message's entry, unless the delivery's charge has a sharedBody, which then owns the reference.
type storedDelivery struct {
	entry, content journal.Ref
	shared         bool // other entries may refer to the message
}

// mayBeLost reports whether a message has no delivery guarantee: it came through a binding, and either its effective
// QoS is 0 or its topic is temporary.
func mayBeLost(m *Message, matched []*Binding) bool {
	return len(matched) > 0 && ((&Delivery{Message: m, Matched: matched}).QoS() == 0 || m.To.Temporary)
}

// recordMessage stores the message of a new delivery.
func recordMessage(t journal.Ticket, d *Delivery) {
	if body := d.charge.share; body != nil {
		d.stored = &storedDelivery{content: body.record(t, d.Message), shared: true}
	} else {
		d.stored = &storedDelivery{content: t.AddPaged(journal.Message, Encoded{d.Message})}
	}
}

// recordDelivery stores the state in which a restart should find a delivery, if its message is stored.
func recordDelivery(q *queue, d *Delivery, backoff time.Duration) {
	if d.stored == nil {
		return
	}
	var notBefore time.Time
	if backoff > 0 {
		notBefore = time.Now().Add(backoff)
	}
	s := stub{
		class: class{matched: d.Matched}, storedDelivery: *d.stored, number: d.number, since: d.since,
		attempt: d.Attempt, again: d.Again || d.consumer != nil, retained: d.Message.Stored,
	}
	recordStub(q, &s, notBefore)
	if d.stored.entry.ID == 0 {
		d.stored.entry.ID = s.entry.ID // written only once, because StoredID reads it without the lock
	}
	d.stored.entry.Size = s.entry.Size
}

func recordStub(q *queue, s *stub, notBefore time.Time) {
	e := make(journal.Encoder, 0, 128).Uint(q.entry.ID()).Uint(s.content.ID).Uint(s.number).Uint(s.since)
	e = e.Uint(uint64(s.attempt)).Flags(s.again, s.shared, s.retained).Time(notBefore).Uint(uint64(len(s.matched)))
	for _, b := range s.matched {
		e = appendFilter(e, b)
	}
	s.entry = q.broker.admission().Accepted().SetPaged(s.entry, journal.Delivery, e)
}

// erase deletes the delivery's entry. If referenced is set, it also releases the reference to the message's entry.
func (s *storedDelivery) erase(j *journal.Journal, referenced bool) {
	j.Drop(s.entry)
	if referenced {
		j.Drop(s.content)
	}
}
