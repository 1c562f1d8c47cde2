package mqtt

import (
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A sessionRecord writes the journal entries of a session that outlives its connection (see
// docs/internals/data-format.md). The broker stores the session's messages. The zero value stores nothing.
type sessionRecord struct {
	journal   *journal.Journal
	admission *journal.Admission
	entry     *journal.Entry
	lastID    *journal.Entry
}

// entrySize is the approximate size of a journal entry in bytes, excluding its names.
const entrySize = 64

// admit requests disk space for a new entry whose names take the given number of bytes. A client may need the entry in
// order to consume, so the request may use the disk's reserve. The broker charges the user for the session's bindings
// and messages.
func (r *sessionRecord) admit(name sessionKey, names int) (journal.Ticket, error) {
	if r.journal == nil {
		return journal.Ticket{}, nil
	}
	quotaKey := journal.QuotaKey{User: name.user, Receiver: true}
	return r.admission.Admit(journal.Request{QuotaKey: quotaKey, Disk: entrySize + names, Reserve: true})
}

func (r *sessionRecord) fields() journal.Encoder {
	return make(journal.Encoder, 0, 32).Uint(r.entry.ID())
}

// session stores the session itself. disconnected is zero while it has a connection.
func (r *sessionRecord) session(name sessionKey, expiry uint32, disconnected time.Time) {
	if r.journal == nil {
		return
	}
	e := journal.Encoder{}.Strings(name.user, name.client).Uint(uint64(expiry)).Time(disconnected)
	entry := r.admission.Accepted().Set(r.entry, journal.MQTTSession, e)
	if r.entry == nil {
		r.entry = entry
	}
}

// filter stores the subscription sub, and atomically deletes the entry of replaced unless that is nil.
func (r *sessionRecord) filter(ticket journal.Ticket, sub, replaced *subscription) {
	if r.journal == nil {
		return
	}
	r.journal.Hold()
	defer r.journal.Release()
	if replaced != nil {
		r.journal.Delete(replaced.entry)
	}
	o := sub.options.Load()
	e := r.fields().Strings(o.Filter, sub.selector.String(), sub.shared.Owner).Destination(sub.to.Destination)
	e = e.Flags(sub.binding.Pattern, o.NoLocal, o.RetainAsPublished).Uint(uint64(o.Qos)).Uint(uint64(o.Identifier))
	sub.entry = ticket.Add(journal.MQTTFilter, e)
}

// received stores the packet identifier of a QoS 2 message from the client.
func (r *sessionRecord) received(ticket journal.Ticket, id uint16, digest uint64) *journal.Entry {
	return ticket.Add(journal.MQTTReceived, r.fields().Uint(uint64(id)).Uint(digest))
}

// sent stores the packet identifier of a message to the client. own is true for a message from the session's own queue.
// Messages of other queues and of shared subscriptions go to any consumer after a restart, so for them sent only
// ensures that a QoS 2 identifier is not reused immediately.
func (r *sessionRecord) sent(f *flight, own bool) {
	if r.journal == nil {
		return
	}
	e := r.fields().Uint(uint64(f.id))
	if f.qos == 2 {
		r.lastID = r.admission.Accepted().Set(r.lastID, journal.MQTTLastID, e)
	}
	if id := f.delivery.StoredID(); own && id != 0 {
		f.entry = r.admission.Accepted().Add(journal.MQTTSent, e.Uint(id))
	}
}

// released stores that a packet identifier awaits PUBCOMP.
func (r *sessionRecord) released(f *flight) {
	if r.journal != nil {
		f.entry = r.admission.Accepted().Add(journal.MQTTSent, r.fields().Uint(uint64(f.id)).Uint(0))
	}
}

// erase deletes a session that has ended. Its filters delete their own entries.
func (r *sessionRecord) erase(s *session) {
	r.journal.Delete(r.entry)
	r.journal.Delete(r.lastID)
	for _, f := range s.flights {
		r.journal.Delete(f.entry)
	}
	for _, received := range s.received {
		r.journal.Delete(received.entry)
	}
}
