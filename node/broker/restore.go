package broker

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A restorer rebuilds a broker from journal entries. It ignores the limits, which may have been lowered, because
// confirmed messages must not be lost. It changes the stored data only after it has read all of it.
type restorer struct {
	tables  *tables
	disk    *diskSpace
	journal *journal.Journal

	addresses map[uint64]*addressState
	queues    map[uint64]*queue
	// deliveries has those that cannot be paged out or may replace others. fill adds them last.
	deliveries map[*queue][]*Delivery
	backoffs   map[*Delivery]time.Time
	unbound    map[unboundKey]*activeBinding
	messages   int
	redeclared []redeclaration
	obsolete   []*journal.Entry // such as the bindings of a queue whose deletion a crash interrupted
}

// An unboundKey identifies a binding that stored deliveries matched, and that has since been removed or replaced.
type unboundKey struct {
	queue   *queue
	filter  string
	pattern bool
	qos     uint8
}

// A redeclaration replaces an entry whose parameters the configuration has changed. Otherwise an old ring-size would
// return, and drop messages, once the queue is no longer configured.
type redeclaration struct {
	entry *journal.Entry
	kind  journal.Kind
	data  []byte
}

func (r *restorer) run() error {
	ts := r.tables
	ts.mu.Lock()
	defer ts.mu.Unlock()
	r.queues = map[uint64]*queue{}
	r.unbound = map[unboundKey]*activeBinding{}
	r.addresses = map[uint64]*addressState{}
	r.deliveries = map[*queue][]*Delivery{}
	r.backoffs = map[*Delivery]time.Time{}
	err := r.readAll()
	ts.journal = r.journal
	if err != nil { // set only after readAll, so that rebuilding writes nothing to the journal
		return err
	}
	if err := r.journal.Recover(journal.Delivery, r.readDeliveries); err != nil {
		return err
	}
	r.journal.Hold()
	defer r.journal.Release()
	if err := r.checkSyntax(); err != nil {
		return err
	}
	for _, e := range r.obsolete {
		r.journal.Delete(e)
	}
	r.journal.EndRecovery(func(bytes int) { ts.budget.Charge(budget.Messages, bytes) })
	r.disk.attach(r.journal)
	r.recordConfigured()
	for _, q := range r.queues {
		r.fill(q, r.deliveries[q])
	}
	ts.budget.AllowOverdraft()
	return nil
}

func (r *restorer) readAll() error {
	for _, step := range []struct {
		kind journal.Kind
		read func(*journal.Entry, *journal.Decoder) (needed bool)
	}{{journal.Address, r.readAddress}, {journal.Queue, r.readQueue}, {journal.Binding, r.readBinding}} {
		for _, e := range r.journal.Recovered(step.kind) {
			fields := e.Fields()
			if !step.read(e, fields) {
				r.obsolete = append(r.obsolete, e)
			}
			if err := entryError(fields, e.ID(), step.kind); err != nil {
				return err
			}
		}
	}
	return r.readRetained()
}

func entryError(fields *journal.Decoder, id uint64, kind journal.Kind) error {
	if err := fields.Err(); err != nil {
		return fmt.Errorf("%w (number %d, of kind %d)", err, id, kind)
	}
	return nil
}

// checkSyntax refuses a syntax in which the stored names and patterns would mean something else.
func (r *restorer) checkSyntax() error {
	s := r.tables.syntax
	current := []byte{s.Separator, s.One, s.Any}
	var stored *journal.Entry
	for _, stored = range r.journal.Recovered(journal.Syntax) {
		if !bytes.Equal(stored.Data(), current) && r.messages+r.tables.queues.subscriptionCount() > 0 {
			return fmt.Errorf("the stored names use the separator and wildcards %q, but the configuration has %q; "+
				"change them only when no messages or subscriptions are stored", stored.Data(), current)
		}
	}
	r.tables.admission.Accepted().Set(stored, journal.Syntax, current)
	return nil
}

// recordConfigured stores the addresses, queues and bindings that existed before Restore and are missing from the
// journal, and rewrites the redeclared ones.
func (r *restorer) recordConfigured() {
	ticket := r.tables.admission.Accepted()
	for _, changed := range r.redeclared {
		ticket.Set(changed.entry, changed.kind, changed.data)
	}
	for addr := range r.tables.addresses.all() {
		recordAddress(ticket, addr)
	}
	for q := range r.tables.queues.all() {
		recordQueue(ticket, q)
		for _, binding := range q.bindings.all() {
			recordBinding(ticket, binding)
		}
	}
}

func (r *restorer) readAddress(e *journal.Entry, d *journal.Decoder) bool {
	ts := r.tables
	a := Address{Destination: d.Destination(), Settings: readSettings(d)}
	a.Settings = ts.addresses.configured(a.Name, a.Settings)
	_ = ts.createAddress(a, true) // cannot fail with force
	addr := ts.addresses.find(a.Destination)
	addr.entry = e
	r.addresses[e.ID()] = addr
	if addr.Parameters != a.Parameters {
		r.redeclared = append(r.redeclared, redeclaration{e, journal.Address, encodeAddress(addr)})
	}
	return true
}

func (r *restorer) readQueue(e *journal.Entry, d *journal.Decoder) bool {
	ts := r.tables
	of := d.Destination()
	id := readID(d)
	settings := readSettings(d)
	_, q, _ := ts.addresses.lookup(of)
	switch addr := ts.addresses.find(of); {
	case of == (address.Destination{}):
		q, _ = ts.openSubscription(id, settings, true) // cannot fail with force
	case q == nil && addr != nil:
		// readBinding restores the owner of the named queue.
		q, _ = ts.addNamedQueue(addr, Address{Destination: of, Lasting: true})
	case q == nil:
		return false
	}
	q.entry = e
	q.losses.restore(d)
	q.losses.attach(q)
	r.queues[e.ID()] = q
	if q.destination.Parameters != of.Parameters {
		r.redeclared = append(r.redeclared, redeclaration{e, journal.Queue, encodeQueue(q)})
	}
	return true
}

func (r *restorer) readBinding(e *journal.Entry, d *journal.Decoder) bool {
	ts := r.tables
	q := r.queues[d.Uint()]
	binding := readFilter(d)
	var selector, data string
	d.Strings(&binding.NoLocal, &selector, &data)
	if data != "" {
		binding.Data = data
	}
	binding.Guard = readScope(d)
	var err error
	binding.Selector, err = ParseSelector(selector)
	valid := d.Require(err == nil)
	if !valid || q == nil {
		return false
	}
	if own := q.capacity.settings(); q.id != (ID{}) && !own.PerBinding {
		q.capacity.configure(ts.addresses.configured(binding.Filter, *own))
	}
	_ = q.bindings.add(binding, true) // cannot fail with force
	active := q.bindings.find(binding.Filter)
	active.entry = e
	active.storedScope = appendScope(nil, active.scope())
	if q.id.Protocol == toldProtocol {
		q.losses.follow(active)
	}
	return true
}

// A referrer is a journal entry that refers to a message. The message's entry always outlives it.
type referrer struct {
	message uint64
	use     func(m *Message, body *sharedBody) error
}

// resolve reads messages in journal order, one at a time, and passes each to the entries that refer to it.
func (r *restorer) resolve(all []referrer) (err error) {
	slices.SortStableFunc(all, func(a, b referrer) int { return cmp.Compare(a.message, b.message) })
	ids := make([]uint64, len(all))
	for i, ref := range all {
		ids[i] = ref.message
	}
	stopped := r.journal.Read(slices.Compact(ids), func(item journal.Item) {
		if err != nil || all[0].message != item.ID {
			return
		}
		var m *Message
		m, err = decodeMessage(item, r.tables.admission.Clock)
		body := newSharedBody()
		body.content = item.Ref
		r.journal.Retain(item.Ref)
		for ; err == nil && len(all) > 0 && all[0].message == item.ID; all = all[1:] {
			err = all[0].use(m, body)
		}
		r.messages++
		if err != nil {
			body.content = journal.Ref{} // otherwise the release could delete the stored message
		}
		body.release(r.tables.resources)
	})
	if err = cmp.Or(stopped, err); err == nil && len(all) > 0 {
		return fmt.Errorf("%w: message %d is missing", journal.ErrDamaged, all[0].message)
	}
	return err
}

func (r *restorer) readRetained() error {
	var all []referrer
	for _, e := range r.journal.Recovered(journal.Retained) {
		fields := e.Fields()
		addr := r.addresses[fields.Uint()]
		message := fields.Uint()
		if err := entryError(fields, e.ID(), journal.Retained); err != nil {
			return err
		}
		if addr == nil {
			r.obsolete = append(r.obsolete, e)
			continue
		}
		all = append(all, referrer{message, func(m *Message, body *sharedBody) error {
			if fields.Require(len(m.Body) > 0) {
				_ = r.tables.retained.set(r.tables.resources, addr, m, body, true) // cannot fail with force
				addr.retained.entry = e
			}
			return entryError(fields, e.ID(), journal.Retained)
		}})
	}
	return r.resolve(all)
}

// readDeliveries adds the deliveries from one part of the journal to their queues, which page out those beyond their
// windows.
func (r *restorer) readDeliveries(items []journal.Item) error {
	all := make([]referrer, 0, len(items))
	for _, item := range items {
		fields := item.Fields()
		q := r.queues[fields.Uint()]
		message := fields.Uint()
		if err := entryError(fields, item.ID, journal.Delivery); err != nil {
			return err
		}
		if q != nil {
			all = append(all, referrer{message, func(m *Message, body *sharedBody) error {
				r.readDelivery(q, item.Ref, fields, m, body)
				return entryError(fields, item.ID, journal.Delivery)
			}})
		}
	}
	return r.resolve(all)
}

func (r *restorer) readDelivery(q *queue, entry journal.Ref, fields *journal.Decoder, m *Message, body *sharedBody) {
	q.mu.Lock()
	defer q.mu.Unlock()
	d := &Delivery{Giver: q, stored: &storedDelivery{entry: entry, content: body.content}}
	d.number = fields.Uint()
	d.since = fields.Uint()
	d.Attempt = int(fields.Uint())
	var retained bool
	fields.Flags(&d.Again, &d.stored.shared, &retained)
	d.Message = asDelivered(m, retained)
	notBefore := fields.Time()
	limits := r.readMatched(q, d, fields)
	r.journal.Retain(entry)
	if !d.stored.shared {
		r.journal.Retain(body.content)
		body = nil
	}
	p := placement{queue: q, message: d.Message, matched: d.Matched, limits: limits, body: body}
	own, unpaid := p.memory()
	r.tables.budget.Charge(budget.Messages, own+unpaid)
	d.charge = p.charge(q.billing.quotaKeyOf(d.Message))
	q.lastNumber = max(q.lastNumber, d.number, d.since)
	if isEvent(m, r.tables.syntax) {
		q.eventGaps().restore(d)
	}
	switch {
	case d.since == 0:
		q.delayed.insert(d)
	case time.Until(notBefore) > 0:
		r.backoffs[d] = notBefore
		fallthrough
	case !q.pager.pageable(d):
		r.deliveries[q] = append(r.deliveries[q], d)
	default:
		q.backlog.add(d)
		q.pager.spill(d)
	}
}

// readMatched sets the bindings that a delivery matched, and returns the limits that the delivery counts against.
func (r *restorer) readMatched(q *queue, d *Delivery, fields *journal.Decoder) *limitCounter {
	limits := q.capacity.limits()
	for i := range fields.Count() {
		binding := readFilter(fields)
		active := q.bindings.find(binding.Filter)
		if i == 0 && active != nil {
			limits = active.limitsFor(r.topicSettings(d.Message.To))
		}
		if active == nil || active.QoS != binding.QoS { // the binding has since been removed or replaced
			key := unboundKey{q, binding.Filter, binding.Pattern, binding.QoS}
			active = r.unbound[key]
			if active == nil {
				active = newActiveBinding(q, binding)
				r.unbound[key] = active
			}
		}
		d.Matched = append(d.Matched, &active.Binding)
	}
	return limits
}

func (r *restorer) topicSettings(topic address.Destination) *Settings {
	if addr := r.tables.addresses.find(topic); addr != nil {
		return r.tables.addresses.topicSettings(addr)
	}
	return r.tables.addresses.settingsByName(topic.Name)
}

// fill adds the deliveries that readDelivery deferred to their queue, and then releases the delayed messages that are
// due.
func (r *restorer) fill(q *queue, all []*Delivery) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slices.SortFunc(all, func(a, b *Delivery) int { return cmp.Compare(a.number, b.number) })
	for _, d := range all {
		switch notBefore, backsOff := r.backoffs[d]; {
		case !q.backlog.supersede(d):
			q.capacity.discard(d, drops.Replaced)
		case backsOff && time.Until(notBefore) > 0:
			q.backlog.backOff(d, time.Until(notBefore))
		default:
			q.backlog.add(d)
		}
	}
	q.delayed.release()
	q.dispatcher.update()
}
