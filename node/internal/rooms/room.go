package rooms

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	announceTimeout = 500 * time.Millisecond // how long a join waits for the others to learn of it
	// minAnnounceWait is the least of that time that the service waits, because a busy client overstates its round trip.
	minAnnounceWait = 200 * time.Millisecond
	maxUnreached    = 4 << 20 // bytes of one sender that no member has yet
	minEvictedLag   = 1 << 20 // when memory is short
)

// A room puts events and batches into the queues of its members.
type room struct {
	service   *Service
	partition *partition
	name      string
	members   []*member // sorted by number
	highest   uint64    // the highest member number, mark or term so far
	entries   uint64    // the number of entries created so far
	unreached int       // bytes of broadcasts that no member has acknowledged
	awareness int       // bytes of the members' awareness values
	batching  bool      // changes of the member list are waiting for a timer
	lastBatch time.Time // when such changes were last sent
	recovery  recovery
	list      listState
	hosting   hosting
}

func newRoom(s *Service, name string) *room {
	r := &room{service: s, partition: s.partitions[partitionOf(name)], name: name}
	r.recovery.room = r
	return r
}

func (r *room) find(number uint64) (index int, found bool) {
	return slices.BinarySearchFunc(r.members, number, func(m *member, n uint64) int { return cmp.Compare(m.number, n) })
}

// nextNumber returns a member number, a mark or a term. The clock keeps them ascending across restarts. They are even,
// because the host sends its batches with an odd view.
func (r *room) nextNumber() uint64 {
	r.highest = max(r.highest+1, uint64(time.Now().UnixMicro()))
	r.highest += r.highest % 2
	return r.highest
}

// after runs an action later, unless the room has ended or moved.
func (r *room) after(delay time.Duration, action func()) {
	r.service.after(delay, func() {
		if r.service.rooms[r.name] == r {
			action()
		}
	})
}

func (r *room) add(m *member, q *roomwire.Request) {
	resumed := r.recovery.admit(m.id, q)
	m.number = q.Number
	if !resumed {
		m.number = r.nextNumber()
	} else if isPlausible(q.View) {
		r.highest = max(r.highest, q.View)
	}
	r.highest = max(r.highest, m.number)
	if !r.list.complete { // the answer to the join ends any term that the member knows
		r.hosting.term = r.nextNumber()
	}
	m.describe(q.State)
	m.feed.roster = slices.Clone(r.members)
	m.feed.open(m, q.Socket)
	index, _ := r.find(m.number)
	r.members = slices.Insert(r.members, index, m)
	if m.provider {
		r.queueAwareness(m, resumed)
	}
	if resumed {
		r.recovery.replay(m)
	}
	r.list.review(r)
	r.list.tell(m)
	r.announceJoin(m)
	r.hosting.review(r)

	complete := r.partition.arrived(r.name, m.id)
	if complete && r.recovery.active() {
		r.recovery.finish()
	}
}

// announceJoin tells the others of a new member. A broadcast goes only to the members that its sender knows, so the new
// one is told Ready once the others have acknowledged that, or after announceTimeout. Ready's own way to the member
// counts towards that time. A provider misses nothing meanwhile, and does not wait.
func (r *room) announceJoin(m *member) {
	announcement := r.newEntry(m.introduction(), len(r.members))
	if m.provider {
		announcement.lazy = true
		r.announceInBatch(announcement, m, providerBatchTime)
		r.tellReady(m)
		return
	}
	announcement.freed = sync.OnceFunc(func() { r.tellReady(m) })
	oneWay := progressOf(r.service.options.Feeds, m.runtime).RoundTrip / 2
	r.service.after(max(announceTimeout-oneWay, minAnnounceWait), announcement.freed)
	r.announceChange(announcement, m)
}

// tellReady ends a member's wait for its join.
func (r *room) tellReady(m *member) {
	m.feed.ready = r.tell(m, roomwire.Event{Type: roomwire.Ready})
}

func (r *room) remove(m *member, reason string) {
	index, _ := r.find(m.number)
	r.members = slices.Delete(r.members, index, index+1)
	m.release()
	if m == r.hosting.host {
		r.hosting.review(r) // first, so that the next host can act on the leave
	}
	var mark uint64
	if reason != roomwire.ReasonLeft && !r.service.stopping || m.sent.unsettled.Len() > 0 {
		mark = r.list.newMark(r)
	}
	r.announceLeave(m.number, reason, mark)
	r.deleteIfEmpty()
}

func (r *room) announceLeave(number uint64, reason string, mark uint64) {
	event := roomwire.Event{Type: roomwire.Left, Number: number, Reason: reason, Mark: mark}
	e := r.newEntry(event.Record(), len(r.members))
	r.recovery.keep(e)
	r.announceChange(e, nil)
}

func (r *room) deleteIfEmpty() {
	if len(r.members) > 0 || r.recovery.active() || r.hosting.waiting {
		return
	}
	delete(r.service.rooms, r.name)
	if r.list.complete {
		r.recovery.remember()
	}
}

func (r *room) setState(m *member, state json.RawMessage) {
	m.describe(state)
	e := r.newEntry(m.record, len(r.members))
	e.sender = m
	e.lazy = true
	r.supersede(e) // states use the slot without a key
	r.announce(e, m)
}

// setTerms tells a member its new terms and info. The others are told of the info, and of the permission to send.
func (r *room) setTerms(m *member, terms roomwire.Terms) {
	before := m.terms
	m.terms = terms
	user := m.login.User()
	newInfo := user.Details() != m.info && user.ID() == m.user
	if newInfo {
		m.info = user.Details()
	} else if terms == before {
		return
	}
	r.tell(m, roomwire.Event{Type: roomwire.NewTerms, Info: []byte(m.info), Terms: terms})
	if newInfo || terms.ReadOnly != before.ReadOnly {
		m.describe(m.state)
		r.announce(r.newEntry(m.record, len(r.members)), m) // no state supersedes it, so it stays ahead of later batches
		r.hosting.review(r)
	}
}

// oldestWriter returns the first member that is not read-only, or nil.
func (r *room) oldestWriter() *member {
	if i := slices.IndexFunc(r.members, func(m *member) bool { return !m.terms.ReadOnly }); i >= 0 {
		return r.members[i]
	}
	return nil
}

func (r *room) publish(sender *member, b *roomwire.Batch) error {
	sent := &sender.sent
	if b.Seq <= sent.last {
		return nil
	}
	if sender.terms.ReadOnly {
		b.Body = readOnlyPart(r, b)
		if len(b.Body) == 0 { // counts as delivered, so that its later batches can pass
			sent.last = b.Seq
			sender.feed.reportProgress(0, false)
			return nil
		}
	}
	if err := r.admitBatch(len(b.Body), sent.unreached); err != nil {
		return err
	}
	recipients := r.recipients(b.To)
	e := r.newEntry(b.Record(sender.number), len(recipients))
	e.sender, e.batch, e.unsettled = sender, *b, sent.unsettled.PushBack(b.Seq)
	e.batch.Body, e.lazy, sent.last = nil, sender.mayHearLate(b.Seq), b.Seq
	if b.To == 0 {
		e.unreached, sent.unreached, r.unreached = true, sent.unreached+e.size(), r.unreached+e.size()
	}
	if b.Key != "" {
		r.supersede(e)
	}
	deliver := (*memberFeed).push
	if r.isAwareness(b) {
		if sender.awareness == nil { // the first value follows a join, and shares its batch
			deliver = (*memberFeed).hold
			r.planBatch(providerBatchTime)
		}
		sender.keepAwareness(e)
	}
	for _, m := range recipients {
		if m != sender && m.isFor(b) {
			deliver(&m.feed, e)
		}
	}
	r.recovery.keep(e)
	e.release()
	return nil
}

// admitBatch makes space for a batch of that size, or returns why it must wait. unreached is how many bytes of the
// earlier batches that count against its sender no member has yet.
func (r *room) admitBatch(size, unreached int) error {
	if unreached > maxUnreached {
		return errBusy
	}
	hasSpace := r.recovery.makeSpace()
	if !hasSpace {
		return errBusy
	}
	return r.checkBudget(size)
}

// checkBudget returns an error if the memory budget has no room for a batch. In that case it also removes the slowest
// member if that lags by more than minEvictedLag, because its queue would block the whole room.
func (r *room) checkBudget(size int) error {
	// Reserve as a large holder, which the budget refuses early. That leaves memory for the packets that drain the
	// queues.
	memory := r.service.options.Budget
	err := memory.Reserve(budget.Messages, size, roomwire.MaxBacklog)
	if err == nil {
		memory.Release(budget.Messages, size)
		return nil
	}
	if len(r.members) == 0 {
		return err
	}
	slowest := slices.MaxFunc(r.members, func(a, b *member) int { return cmp.Compare(a.feed.lag(), b.feed.lag()) })
	if slowest.feed.lag() > minEvictedLag {
		r.service.evict(slowest, roomwire.ReasonSlow)
	}
	return err
}

func (r *room) recipients(to uint64) []*member {
	if to == 0 {
		return r.members
	}
	if index, found := r.find(to); found {
		return r.members[index : index+1]
	}
	return nil
}

// supersede drops the previous entry in the same slot from the queues where it still waits.
func (r *room) supersede(e *entry) {
	sent := &e.sender.sent
	if sent.latest == nil {
		sent.latest = map[roomwire.Slot]*entry{}
	}
	old := sent.latest[e.batch.Slot()]
	sent.latest[e.batch.Slot()] = e
	if old == nil {
		return
	}
	for _, m := range r.recipients(e.batch.To) {
		m.feed.supersede(old)
	}
	r.recovery.kept.remove(old)
}

// newEntry returns an entry with one reference, which the caller releases.
func (r *room) newEntry(record []byte, recipients int) *entry {
	r.entries++
	e := &entry{room: r, order: r.entries, record: record, references: 1}
	e.charged = e.size() + recipients*referenceCost
	r.service.options.Budget.Charge(budget.Messages, e.charged)
	return e
}

// announce queues a new entry for all members but one, and releases it.
func (r *room) announce(e *entry, except *member) {
	for _, m := range r.members {
		if m != except {
			m.feed.push(e)
		}
	}
	e.release()
}

// tell queues an event for one member, and returns its entry, to which only the member's feed holds a reference.
func (r *room) tell(m *member, event roomwire.Event) *entry {
	e := r.newEntry(event.Record(), 1)
	m.feed.push(e)
	e.release()
	return e
}
