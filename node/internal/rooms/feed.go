package rooms

import (
	"encoding/hex"
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
)

// Records that arrive while a member's window is full share the next packet. Packets are copies, so the members divide
// roomWindow among them. A large room gets fewer packets in flight rather than small ones, because a packet costs about
// the same whatever it carries.
const (
	maxInFlight   = 4
	roomWindow    = 32 << 20
	minPacketSize = 48 << 10
	maxPacketSize = 256 << 10
)

// A sender blocks once 1 MiB of its messages is not acknowledged by any recipient. These limits keep delayed progress
// reports well below that amount.
const (
	maxLazyBatches = 64       // of one sender, beyond the last that a recipient has acknowledged
	maxUnreported  = 64 << 10 // bytes
)

// A feed is the stream of records to one member.
type feed struct {
	member     *member
	connection *connection
	roster     []*member // members to introduce to this member before the queue is sent
	queue      entryQueue
	socket     socketPath
	key        feedKey
	unordered  unorderedWindow
	roundEnd   uint64 // the order of the last entry of the current round; see supersede
	index      uint64 // of the next packet
	probeIndex uint64 // an acknowledgement of this packet, or a later one, ends the member's grace period
	probing    bool   // a packet is due even if it is empty
	catchingUp bool   // until an acknowledgement, one packet may follow those in flight in their session
	holding    bool   // the queue has only changes of the member list, which wait for their batch
	scheduled  bool
	reportDue  bool   // the progress report must be sent even if there is no other record
	ready      *entry // the Ready event, while it is queued
	ended      bool   // the feed has or had a notice
	notice     []byte // the unsent last record, which tells a former member why its membership ended

	inFlight      []*packet
	path          path // of those packets, or of the last one
	lazyInFlight  int  // how many of them are lazy
	bytesInFlight int
	lazyBytes     int
	awaitsWindow  bool // the feed is in connection.waiting
}

// A packet is a part of a feed that is in flight.
type packet struct {
	member  *member
	index   uint64
	path    path
	records [][]byte // shared with the packets of other members
	entries []*entry
	size    int  // of the entries and introductions; charged to the budget while the session holds a copy
	confirm bool // the member acknowledges the packet only after applying it
	failed  bool
	lazy    bool // nobody waits for its acknowledgement
}

func (f *feed) schedule() {
	if !f.scheduled {
		f.scheduled = true
		f.member.room.service.feeder.schedule(f.member)
	}
}

func (f *feed) push(e *entry) {
	if !f.member.removed {
		f.queue.push(e)
		f.unordered.queued(f, e)
		f.holding = false
		f.schedule()
	}
}

// hold queues an entry without making a packet due.
func (f *feed) hold(e *entry) {
	f.holding = f.holding || len(f.queue.entries) == 0
	f.queue.push(e)
}

// reportProgress schedules a report to the member on the delivery of its batches. A lazy report waits up to reportDelay
// for another packet to carry it, unless more than maxUnreported bytes are unreported.
func (f *feed) reportProgress(bytes int, lazy bool) {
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

func (f *feed) reportNow() {
	f.reportDue = f.member.sent.changed
	if f.reportDue {
		f.schedule()
	}
}

func (f *feed) probe() {
	f.socket.fallBack()
	f.probing = true
	f.probeIndex = f.index
	f.schedule()
}

// catchUp sends a member that has reconnected what it has missed. The feed would otherwise wait for the acknowledgement
// of its probe, which comes behind all that both ends have to repeat.
func (f *feed) catchUp() {
	if f.path != overSocket && len(f.inFlight) > 0 && f.waiting() {
		f.catchingUp = true
		f.schedule()
	}
}

// end sends a last event to a member that was released. Records that were still queued are not sent.
func (f *feed) end(event roomwire.Event) {
	f.ended = true
	f.notice = event.Record()
	f.schedule()
}

// idle reports whether the member has all its records.
func (f *feed) idle() bool { return f.index > 0 && len(f.queue.entries)+len(f.inFlight) == 0 }

// hasOrphans reports whether the member lacks a batch that nobody would send again.
func (f *feed) hasOrphans() bool {
	has := func(entries []*entry) bool { return slices.ContainsFunc(entries, (*entry).isOrphan) }
	return has(f.queue.entries) || slices.ContainsFunc(f.inFlight, func(p *packet) bool { return has(p.entries) })
}

// lag estimates by how many bytes the member is behind the room's fastest member.
func (f *feed) lag() int { return f.queue.bytes - f.member.room.unreached }

// window returns the member's flow-control window. With that many bytes in flight, it gets only probes.
func (f *feed) window() int { return roomWindow / len(f.member.room.members) }

// waiting reports whether the feed has something to send.
func (f *feed) waiting() bool {
	queued := len(f.queue.entries) > 0 && !f.holding
	return f.index == 0 || len(f.roster) > 0 || queued || f.reportDue || f.socket.hurried || f.key.due
}

// next returns the next packet, or nil if none is due. An error means that the memory budget is exhausted.
func (f *feed) next() (*packet, error) {
	if !f.probing && !f.waiting() {
		return nil, nil
	}
	via := f.choosePath()
	if via == noPath {
		return nil, nil
	}
	empty := f.probing || f.socket.hurried && via == overSocket
	if !empty {
		open := f.windowOpen(via)
		if !open {
			return nil, nil
		}
	}
	// The socket may take over only when the member has applied the packets in the session.
	p := &packet{member: f.member, index: f.index, path: via, confirm: via != overSocket && f.socket.usable()}
	if f.index == 0 {
		p.records = append(p.records, f.welcome().Record())
	}
	if !empty && !f.welcomesAlone() {
		if err := f.fill(p, via); err != nil {
			return nil, err
		}
		p.lazy = f.mayBeLazy(p, via)
		f.unordered.sending(p)
	}
	if f.key.due && via != overSocket {
		f.replaceKey(p)
	}
	f.index++
	f.probing = false
	f.catchingUp = false
	f.socket.starting()
	f.path = via
	f.addInFlight(p)
	return p, nil
}

// welcomesAlone reports whether the next packet has only the welcome, so that a long member list can follow on the
// socket, where it costs less.
func (f *feed) welcomesAlone() bool {
	return f.index == 0 && f.socket.usable() && len(f.roster) > roomwire.MaxDirectLimit
}

func (f *feed) welcome() roomwire.Event {
	m := f.member
	wait := m.room.partition.wait(m.room.name).Milliseconds()
	e := roomwire.Event{Type: roomwire.Welcome, Number: m.number, User: m.user, Wait: wait, Terms: m.terms}
	e.Secrets = true
	if stream := f.socket.stream; stream != nil {
		e.Feed = stream.Number
		e.Key = hex.EncodeToString(stream.Key)
	}
	return e
}

// mayBeLazy reports whether the member may delay its acknowledgement of a packet.
func (f *feed) mayBeLazy(p *packet, via path) bool {
	m := f.member
	if f.index == 0 || f.key.due || m.absence != nil || slices.ContainsFunc(p.entries, (*entry).awaited) {
		return false
	}
	if via == overBulkLane || f.connection.bytesInFlight+p.size > f.connection.window(via)/2 {
		return false
	}
	bytes := f.bytesInFlight + p.size
	if via == overSocket {
		return !m.room.partition.frozen && f.lazyInFlight < maxLazySocketPackets && bytes <= maxLazySocketBytes
	}
	return !f.socket.usable() && f.lazyInFlight < roomwire.MaxLazyPackets && bytes <= roomwire.MaxLazyBytes
}

func (f *feed) addInFlight(p *packet) {
	f.inFlight = append(f.inFlight, p)
	f.connection.review.wake()
	f.bytesInFlight += p.size
	f.connection.add(p)
	if p.lazy {
		f.lazyInFlight++
		f.lazyBytes += p.size
	}
}

// last returns the feed's final packet, which carries the notice.
func (f *feed) last() *packet {
	p := &packet{member: f.member, index: f.index, path: overSession, records: [][]byte{f.notice}}
	if f.path == overBulkLane { // it must not pass the packets in flight
		p.path = f.path
	}
	f.notice = nil
	return p
}

// measure returns how many introductions and entries the next packet takes, and their size.
func (f *feed) measure(via path) (listed, queued, size int) {
	limit := f.packetLimit(via)
	for ; listed < len(f.roster) && size < limit; listed++ {
		size += len(f.roster[listed].record)
	}
	for ; queued < len(f.queue.entries) && size < limit; queued++ {
		next := size + len(f.queue.entries[queued].record)
		if via != overBulkLane && size > 0 && next > max(f.largeEntry(), limit) {
			break
		}
		size = next
	}
	return listed, queued, size
}

func (f *feed) fill(p *packet, via path) error {
	m := f.member
	listed, queued, size := f.measure(via)
	if via != overSocket { // a socket's buffer charges for its own copy
		if err := m.room.service.options.Budget.Reserve(budget.Buffers, size, 0); err != nil {
			return err
		}
	}
	if m.sent.changed {
		m.sent.changed = false
		m.sent.unreported = 0
		f.reportDue = false
		p.records = append(p.records, m.sent.progress().Record())
	}
	p.size = size
	p.entries = f.take(queued)
	p.records = slices.Grow(p.records, listed+queued)
	for _, other := range f.roster[:listed] {
		p.records = append(p.records, other.introduction())
	}
	f.roster = f.roster[listed:]
	if len(f.roster) == 0 {
		f.roster = nil
	}
	for _, e := range p.entries {
		p.records = append(p.records, e.record)
		p.confirm = p.confirm || e.freed != nil // the entry announces a join
		if e == f.ready {
			f.ready = nil
		}
	}
	return nil
}

// acknowledged settles a packet and returns the number of batches in it.
func (f *feed) acknowledged(p *packet) (batches uint64) {
	if p.index >= f.probeIndex {
		f.member.endAbsence()
	}
	f.catchingUp = false
	f.unordered.acknowledged(p)
	f.removeInFlight(p)
	for _, e := range p.entries {
		if e.unsettled != nil {
			e.acknowledged()
			batches++
		}
	}
	p.releaseEntries()
	if f.waiting() {
		f.schedule()
	}
	return batches
}

func (f *feed) removeInFlight(p *packet) {
	if f.inFlight[0] == p { // the usual case, in constant time
		f.inFlight[0] = nil
		f.inFlight = f.inFlight[1:]
	} else {
		f.inFlight = slices.DeleteFunc(f.inFlight, func(other *packet) bool { return other == p })
	}
	f.bytesInFlight -= p.size
	f.connection.remove(p)
	if p.lazy {
		f.lazyInFlight--
		f.lazyBytes -= p.size
	}
}

func (f *feed) release() {
	f.socket.close()
	f.queue.release()
	for _, p := range f.inFlight {
		f.connection.remove(p)
		p.releaseEntries()
	}
	f.roster = nil
	f.inFlight = nil
}

// encode returns the packet as a message for the session.
func (p *packet) encode() []byte {
	data := slices.Grow(roomwire.StartFeed(p.member.room.partition.epoch, p.index), p.size)
	for _, record := range p.records {
		data = append(data, record...)
	}
	return data
}

func (p *packet) releaseEntries() {
	for _, e := range p.entries {
		e.release()
	}
	p.entries = nil
}
