package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// The functions in this file write a durable broker's journal entries, which a restorer reads. An entry holds the
// result of a decision, so a replay depends on neither the clock nor the configuration.

func recordAddress(t journal.Ticket, addr *addressState) {
	if addr.entry == nil && !addr.Temporary {
		addr.entry = t.Add(journal.Address, encodeAddress(addr))
	}
}

func encodeAddress(addr *addressState) []byte {
	return appendSettings(journal.Encoder{}.Destination(addr.Destination), *addr.settings)
}

func encodeQueue(q *queue) []byte {
	return appendSettings(appendID(journal.Encoder{}.Destination(q.destination), q.id), *q.capacity.settings())
}

// storable reports whether a durable broker stores a queue.
func storable(q *queue) bool {
	return (q.destination != (address.Destination{}) || q.id != (ID{})) && !q.destination.Temporary && !q.transient
}

func recordQueue(t journal.Ticket, q *queue) {
	if q.entry == nil && storable(q) {
		q.entry = t.Add(journal.Queue, encodeQueue(q))
		q.losses.attach(q)
	}
}

func recordBinding(t journal.Ticket, binding *activeBinding) {
	if binding.entry == nil && binding.queue.entry != nil {
		binding.storedScope = appendScope(nil, binding.scope())
		binding.entry = t.Add(journal.Binding, encodeBinding(binding))
	}
}

func encodeBinding(binding *activeBinding) []byte {
	data, _ := binding.Data.(string)
	e := appendFilter(journal.Encoder{}.Uint(binding.queue.entry.ID()), &binding.Binding)
	return append(e.Strings(binding.NoLocal, binding.Selector.String(), data), binding.storedScope...)
}

func recordRetained(t journal.Ticket, addr *addressState) {
	if r := addr.retained; addr.entry != nil {
		r.entry = t.Add(journal.Retained, journal.Encoder{}.Uint(addr.entry.ID()).Uint(r.share.record(t, r.Message).ID))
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
	desc := descriptor{
		class: class{matched: d.Matched}, storedDelivery: *d.stored, number: d.number, since: d.since,
		attempt: d.Attempt, again: d.Again || d.consumer != nil, retained: d.Message.Stored,
	}
	recordDescriptor(q, &desc, notBefore)
	if d.stored.entry.ID == 0 {
		d.stored.entry.ID = desc.entry.ID // written only once, because StoredID reads it without the lock
	}
	d.stored.entry.Size = desc.entry.Size
}

func recordDescriptor(q *queue, desc *descriptor, notBefore time.Time) {
	e := make(journal.Encoder, 0, 128).Uint(q.entry.ID()).Uint(desc.content.ID).Uint(desc.number).Uint(desc.since)
	e = e.Uint(uint64(desc.attempt)).Flags(desc.again, desc.shared, desc.retained)
	e = e.Time(notBefore).Uint(uint64(len(desc.matched)))
	for _, b := range desc.matched {
		e = appendFilter(e, b)
	}
	desc.entry = q.resources.admission.Accepted().SetPaged(desc.entry, journal.Delivery, e)
}

// erase deletes the delivery's entry. If referenced is set, it also releases the reference to the message's entry.
func (s *storedDelivery) erase(j *journal.Journal, referenced bool) {
	j.Drop(s.entry)
	if referenced {
		j.Drop(s.content)
	}
}
