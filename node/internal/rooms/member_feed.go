package rooms

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/lag"
)

// roomWindow is divided among a room's members, because their packets are copies.
const roomWindow = 32 << 20

// A sender blocks once 1 MiB of its messages is not acknowledged by any recipient. These limits keep delayed progress
// reports well below that amount.
const (
	maxLazyBatches = 64       // of one sender, beyond the last that a recipient has acknowledged
	maxUnreported  = 64 << 10 // bytes
)

// A memberFeed holds the records for one member. It implements feed.Source.
type memberFeed struct {
	out           *feed.Feed
	member        *member
	roster        []*member // members to introduce to this member before the queue is sent
	queue         entryQueue
	unordered     unorderedWindow
	roundEnd      uint64 // the order of the last entry of the current round; see supersede
	completeOrder uint64 // of the entry with the Complete event
	probeIndex    uint64 // an acknowledgement of this packet, or a later one, ends the member's grace period
	holding       bool   // the queue has only changes of the member list, which wait for their batch
	reportDue     bool   // the progress report must be sent even if there is no other record
	ready         *entry // the Ready event, while it is queued
	ended         bool   // the member was sent the reason why its membership ended
}

func (f *memberFeed) open(m *member, socketMode string) {
	f.member = m
	f.out = m.room.service.feeder.Open(f, m.runtime, socketMode)
}

func (f *memberFeed) push(e *entry) {
	if !f.member.removed {
		f.queue.push(e)
		f.unordered.queued(f, e)
		f.holding = false
		f.out.Schedule()
	}
}

// hold queues an entry without making a packet due.
func (f *memberFeed) hold(e *entry) {
	f.holding = f.holding || len(f.queue.entries) == 0
	f.queue.push(e)
}

// reportProgress schedules a report to the member on the delivery of its batches. A lazy report waits up to reportDelay
// for another packet to carry it, unless more than maxUnreported bytes are unreported.
func (f *memberFeed) reportProgress(bytes int, lazy bool) {
	m := f.member
	first := !f.member.sent.changed
	m.sent.changed = true
	m.sent.unreported += bytes
	if !lazy || m.sent.unreported > maxUnreported {
		f.reportNow()
	} else if first {
		m.room.service.feeder.reportLater(m)
	}
}

func (f *memberFeed) reportNow() {
	f.reportDue = f.member.sent.changed && !f.member.removed
	if f.reportDue {
		f.out.Schedule()
	}
}

func (f *memberFeed) probe() {
	f.probeIndex = f.out.Index()
	f.member.review.wake()
	f.out.Probe()
}

// end sends a last event to a member that was released. Records that were still queued are not sent.
func (f *memberFeed) end(event roomwire.Event) {
	f.ended = true
	f.out.End(event.Record())
}

// idle reports whether the member has all its records.
func (f *memberFeed) idle() bool {
	return f.out.Index() > 0 && len(f.queue.entries)+len(f.out.InFlight()) == 0
}

// hasOrphans reports whether the member lacks a batch that nobody would send again.
func (f *memberFeed) hasOrphans() bool {
	has := func(entries []*entry) bool { return slices.ContainsFunc(entries, (*entry).isOrphan) }
	carries := func(p *feed.Packet) bool { return has(entriesOf(p)) }
	return has(f.queue.entries) || slices.ContainsFunc(f.out.InFlight(), carries)
}

func (f *memberFeed) queued() int { return f.queue.bytes }

// lag estimates by how many bytes the member is behind the room's fastest member.
func (f *memberFeed) lag() int { return f.queue.bytes - f.member.room.unreached }

// reviewKey replaces a key that is old.
func (f *memberFeed) reviewKey(now time.Time) {
	if f.out.KeyExpires(now) && f.hasSentList() {
		f.out.ReplaceKey()
	}
}

// hasSentList reports whether the Complete event has left. If that followed a further welcome, a member would
// drop all members that were listed before the welcome.
func (f *memberFeed) hasSentList() bool {
	return f.member.listComplete && (len(f.queue.entries) == 0 || f.queue.entries[0].order > f.completeOrder)
}

// Waiting implements feed.Source.
func (f *memberFeed) Waiting() bool {
	queued := len(f.queue.entries) > 0 && !f.holding
	return len(f.roster) > 0 || queued || f.reportDue
}

// Backlog implements feed.Source. It removes a member that is too far behind.
func (f *memberFeed) Backlog() (b feed.Backlog) {
	m := f.member
	if f.lag() > roomwire.MaxBacklog {
		m.room.service.evict(m, roomwire.ReasonSlow)
		return b
	}
	b.Bytes = f.queue.bytes
	if len(f.queue.entries) > 0 {
		b.First = len(f.queue.entries[0].record)
	}
	b.Window = roomWindow / len(m.room.members)
	b.More = len(f.roster) > 0
	b.Held = f.unordered.full(f)
	b.Urgent = f.ready != nil && len(f.roster) == 0 // the wait would cost the join a round trip
	// The member would take packets of its previous membership for this one's.
	b.Bulk = f.out.Index() == 0 && m.room.service.feeder.bulk.has(m.id)
	return b
}

// Welcome implements feed.Source.
func (f *memberFeed) Welcome(number uint64, key []byte) []byte {
	m := f.member
	wait := m.room.partition.wait(m.room.name).Milliseconds()
	e := roomwire.Event{Type: roomwire.Welcome, Number: m.number, User: m.user, Wait: wait, Terms: m.terms}
	e.Secrets, e.Hosts = true, true // protocol(1)
	e.Info = []byte(m.info)
	e.Feed = number
	e.Key = hex.EncodeToString(key)
	return e.Record()
}

// measure returns how many introductions and entries the next packet takes, and their size.
func (f *memberFeed) measure(limit feed.Limit) (listed, queued, size int) {
	for ; listed < len(f.roster) && size < limit.Full; listed++ {
		size += len(f.roster[listed].record)
	}
	for _, e := range f.queue.entries {
		if !limit.Admits(size, len(e.record)) {
			break
		}
		queued++
		size += len(e.record)
	}
	return listed, queued, size
}

// Fill implements feed.Source.
func (f *memberFeed) Fill(p *feed.Packet, limit feed.Limit) bool {
	m := f.member
	m.review.wake()
	if p.Index == 0 && f.out.HasSocket() && len(f.roster) > roomwire.MaxDirectLimit {
		return true // a long member list follows on the socket, where it costs less
	}
	listed, queued, size := f.measure(limit)
	reserved := f.out.Admit(p, size)
	if !reserved {
		return false
	}
	if m.sent.changed {
		m.sent.changed = false
		m.sent.unreported = 0
		f.reportDue = false
		p.Records = append(p.Records, m.sent.progress().Record())
	}
	p.Records = slices.Grow(p.Records, listed+queued)
	for _, other := range f.roster[:listed] {
		p.Records = append(p.Records, other.introduction())
	}
	f.roster = f.roster[listed:]
	if len(f.roster) == 0 {
		f.roster = nil
	}
	p.Lazy = m.absence == nil && !m.room.partition.frozen
	f.addEntries(p, f.take(queued))
	f.unordered.sending(f, p)
	return true
}

func (f *memberFeed) addEntries(p *feed.Packet, entries []*entry) {
	p.Content = entries
	for _, e := range entries {
		p.Records = append(p.Records, e.record)
		p.Confirm = p.Confirm || e.freed != nil && e.awaited() // the entry announces a join
		p.Lazy = p.Lazy && !e.awaited()
		if e == f.ready {
			f.ready = nil
		}
	}
}

// Reserve implements feed.Source.
func (f *memberFeed) Reserve(size int) bool {
	return f.member.room.service.options.Budget.Reserve(budget.Buffers, size, 0) == nil
}

// Release implements feed.Source.
func (f *memberFeed) Release(size int) {
	f.member.room.service.options.Budget.Release(budget.Buffers, size)
}

// Post implements feed.Source.
func (f *memberFeed) Post(p *feed.Packet, more bool) {
	m := f.member
	feeder := m.room.service.feeder
	data := p.AppendTo(roomwire.StartFeed(m.room.partition.epoch, p.Index))
	p.Records = nil
	timeout := feedTimeout
	// Such a member may have to wait for a dial, or for its turn to wake. Its deadline is fixed, because the runtime
	// ends a sliding one a minute after a disconnect.
	if m.sleeps {
		timeout += lag.MaxExcuse
	}
	draft := host.Draft{To: m.id, Value: data, Deadline: timeout, AnswerWithin: timeout}
	draft.Internal = delivery.Options{
		Lazy: p.Lazy, Sliding: !m.sleeps, More: more, From: feeder.from, To: m.endpoint, Done: p.Finish,
	}
	if p.Path == feed.OverBulkLane {
		draft.Lane = bulkFeedLane
		feeder.bulk.add(m.id, 1)
	}
	if p.Confirm {
		feeder.runtime.PostRequest(draft)
	} else {
		feeder.runtime.Post(draft)
	}
}

// Finished implements feed.Source.
func (f *memberFeed) Finished(p *feed.Packet, err error) {
	m := f.member
	s := m.room.service
	if p.Path == feed.OverBulkLane {
		s.feeder.bulk.add(m.id, -1)
	}
	if err != nil && f.ended { // the member may lack its notice
		s.options.Node.Recheck(m.runtime)
	} else if err != nil {
		s.evict(m, roomwire.ReasonLost)
	}
}

// Arrived implements feed.Source.
func (f *memberFeed) Arrived(p *feed.Packet, reported bool) {
	m := f.member
	if reported {
		m.heard = time.Now() // a member does not sync while packets come on the socket
	}
	if p.Index >= f.probeIndex {
		m.endAbsence()
	}
	f.unordered.acknowledged(p)
	for _, e := range entriesOf(p) {
		if e.unsettled != nil {
			e.acknowledged()
			m.room.service.feeder.deliveries++
		}
	}
	releaseEntries(p)
}

func (f *memberFeed) release() {
	inFlight := f.out.InFlight()
	f.out.Close()
	f.queue.release()
	for _, p := range inFlight {
		releaseEntries(p)
	}
	f.roster = nil
}

func entriesOf(p *feed.Packet) []*entry {
	entries, _ := p.Content.([]*entry)
	return entries
}

func releaseEntries(p *feed.Packet) {
	for _, e := range entriesOf(p) {
		e.release()
	}
	p.Content = nil
}
