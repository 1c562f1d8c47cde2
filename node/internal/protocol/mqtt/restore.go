package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Restore loads the sessions and wills that a durable broker has stored. Call it once, before Serve. Clients that were
// connected count as having disconnected at the time of the call. Unreadable data makes the broker's journal fail with
// the cause.
func (s *Server) Restore() {
	j := s.Broker.Local().Journal()
	if j == nil {
		return
	}
	s.sessions = map[sessionKey]*session{}
	s.shares = map[broker.ID]*share{}
	r := restorer{
		server: s, journal: j, sessions: map[uint64]*restoredSession{}, wills: map[sessionKey]*will{},
		queues: s.Broker.Local().StoredSubscriptions(destinations.MQTT),
		shares: s.Broker.Local().StoredSubscriptions(shareProtocol),
	}
	if err := r.read(); err != nil {
		j.Fail(fmt.Errorf("restore MQTT sessions: %w", err))
		return
	}
	r.deleteUnused()
	r.resume()
	s.Budget.AllowOverdraft()
	context.AfterFunc(j.Context(), s.unload)
}

// unload frees the offline sessions after the journal has stopped. They stay stored.
func (s *Server) unload() {
	s.mu.Lock()
	sessions := slices.Collect(maps.Values(s.sessions))
	s.mu.Unlock()
	for _, sess := range sessions {
		sess.end()
	}
}

// A restorer rebuilds sessions from journal entries. It keeps them even if the memory budget has no room.
type restorer struct {
	server         *Server
	journal        *journal.Journal
	queues, shares map[broker.ID]broker.StoredSubscription
	sessions       map[uint64]*restoredSession // keyed by journal entry ID
	wills          map[sessionKey]*will
}

type restoredSession struct {
	*session
	disconnected time.Time
	sent         map[uint64]*flight // keyed by the delivery's stored ID; reclaim attaches the deliveries
}

func (r *restorer) read() error {
	for _, step := range []struct {
		kind journal.Kind
		read func(*journal.Entry, *journal.Decoder)
	}{
		{journal.MQTTSession, r.readSession},
		{journal.MQTTFilter, r.part(r.readFilter)},
		{journal.MQTTReceived, r.part((*restoredSession).readReceived)},
		{journal.MQTTSent, r.part((*restoredSession).readSent)},
		{journal.MQTTLastID, r.part((*restoredSession).readLastID)},
		{journal.MQTTWill, r.readWill},
	} {
		for _, e := range r.journal.Recovered(step.kind) {
			fields := e.Fields()
			step.read(e, fields)
			if fields.Err() != nil {
				return fields.Err()
			}
		}
	}
	return nil
}

// part wraps the reader for a kind of entry that belongs to a session. The wrapper deletes entries whose session has
// ended.
func (r *restorer) part(
	read func(*restoredSession, *journal.Entry, *journal.Decoder),
) func(*journal.Entry, *journal.Decoder) {
	return func(e *journal.Entry, d *journal.Decoder) {
		s := r.sessions[d.Uint()]
		if s != nil {
			read(s, e, d)
		} else {
			r.journal.Delete(e)
		}
	}
}

func (r *restorer) readSession(e *journal.Entry, d *journal.Decoder) {
	var name sessionKey
	d.Strings(&name.user, &name.client)
	expiry := r.server.capExpiry(uint32(d.Uint()))
	disconnected := cmp.Or(d.Time(), time.Now())
	if _, found := r.queues[name.queueID()]; !d.Require(found) {
		return
	}
	s, err := newSession(r.server, name, expiry, e)
	if d.Require(err == nil) { // the first consumer of an existing queue is never refused
		s.restored = map[string]*subscription{}
		r.server.sessions[name] = s
		r.sessions[e.ID()] = &restoredSession{s, disconnected, map[uint64]*flight{}}
	}
}

func (r *restorer) readFilter(s *restoredSession, e *journal.Entry, d *journal.Decoder) {
	var f packets.Subscription
	var to destinations.Resolution
	var selector string
	d.Strings(&f.Filter, &selector, &to.Group)
	to.Destination = d.Destination()
	d.Flags(&to.Pattern, &f.NoLocal, &f.RetainAsPublished)
	f.Qos = byte(d.Uint())
	f.Identifier = int(d.Uint())
	to.Form = r.server.formOf(f.Filter)
	parsed, err := broker.ParseSelector(selector)
	if !d.Require(err == nil) {
		return
	}
	sub := &subscription{session: s.session, selector: parsed, entry: e}
	sub.size = reserve(s.idleAccount, subscriptionSize+len(f.Filter)+parsed.Size())
	s.filters[f.Filter] = sub
	sub.configure(&f, &to, s.name.origin())
	if sub.bound() {
		s.queue.Bind(sub.binding)
		sub.link()
		s.restored[sub.filter] = sub
	} else if sub.shared != (broker.ID{}) {
		stored, found := r.shares[sub.shared]
		if !d.Require(found) {
			return
		}
		group := cmp.Or(r.server.shares[sub.shared], &share{queue: stored.Queue})
		group.members++
		sub.queue = group.queue
		r.server.shares[sub.shared] = group
	}
}

// reserve reserves size bytes of the memory budget and returns size, or returns 0 if the budget has no room.
func reserve(account *budget.Account, size int) int {
	if account.Reserve(size) != nil {
		return 0
	}
	return size
}

func (s *restoredSession) readReceived(e *journal.Entry, d *journal.Decoder) {
	id := uint16(d.Uint())
	s.forgetReceived(id)
	s.received[id] = receivedPacket{digest: d.Uint(), entry: e, size: reserve(s.account, receivedSize)}
}

func (s *restoredSession) readSent(e *journal.Entry, d *journal.Decoder) {
	f := &flight{id: uint16(d.Uint()), qos: 2, sent: true, entry: e}
	delivery := d.Uint()
	if delivery == 0 {
		f.released = true
	} else {
		s.sent[delivery] = f
	}
	s.flights[f.id] = f
	s.order = append(s.order, f)
}

func (s *restoredSession) readLastID(e *journal.Entry, d *journal.Decoder) {
	s.record.lastID = e
	s.last = uint16(d.Uint())
}

// reclaim pairs the in-flight packet identifiers with their messages, which must be resent with the same identifiers.
func (s *restoredSession) reclaim() {
	if len(s.sent) == 0 {
		return
	}
	s.main.consumer.Reclaim(func(id uint64) bool { return s.sent[id] != nil })
	for _, parked := range s.parked {
		f := s.sent[parked.delivery.StoredID()]
		f.delivery = parked.delivery
		f.subscription = s.main
		f.consumer = s.main.consumer
		f.qos = parked.qos
	}
	s.parked = nil
	for _, f := range s.sent {
		if f.delivery == nil { // the message has expired
			s.drop(f)
		}
	}
}

func (r *restorer) readWill(e *journal.Entry, d *journal.Decoder) {
	if w := decodeWill(r.server, e, d); d.Err() == nil {
		r.wills[w.name].publishRestored() // an earlier will belongs to a connection that was being replaced
		r.wills[w.name] = w
	}
}

// deleteUnused removes the broker's part of sessions and filters that were being created or deleted at the crash, and
// the groups whose members all had clean sessions.
func (r *restorer) deleteUnused() {
	for id, stored := range r.shares {
		if r.server.shares[id] == nil {
			stored.Queue.Delete()
		}
	}
	for id, stored := range r.queues {
		s := r.server.sessions[sessionKey{id.User, id.Owner}]
		if s == nil {
			stored.Queue.Delete()
			continue
		}
		for _, filter := range stored.Filters {
			if s.bindings[filter] == nil {
				stored.Queue.Unbind(filter)
			}
		}
	}
}

// resume starts the sessions' timers, and publishes the wills that are due.
func (r *restorer) resume() {
	for _, s := range r.sessions {
		s.reclaim()
	}
	for _, s := range r.sessions {
		var delayed *will
		away := r.server.Broker.Local().Admission().Clock.Since(s.disconnected)
		if w := r.wills[s.name]; min(w.delay(), time.Duration(s.expiry)*time.Second) > away {
			delayed = w
			delete(r.wills, s.name)
		}
		s.keepOffline(delayed, s.disconnected)
	}
	for _, w := range r.wills {
		w.publishRestored()
	}
}
