package rooms

import (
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
	roster     []*member // members to introduce to this member before the queue is sent
	queue      entryQueue
	inFlight   []*packet
	index      uint64 // of the next packet
	probeIndex uint64 // an acknowledgement of this packet, or a later one, ends the member's grace period
	probing    bool   // a packet is due even if it is empty
	scheduled  bool
	reportDue  bool   // the progress report must be sent even if there is no other record
	notice     []byte // the unsent last record, which tells a former member why its membership ended
}

// A packet is a part of a feed that is in flight.
type packet struct {
	member  *member
	index   uint64
	data    []byte
	entries []*entry
	charged int
	confirm bool // the packet announces a join, so the member acknowledges it only after applying it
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
		f.schedule()
	}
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
	f.probing = true
	f.probeIndex = f.index
	f.schedule()
}

// end sends a last event to a member that was released. Records that were still queued are not sent.
func (f *feed) end(event roomwire.Event) {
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

// load returns the numbers of prompt and lazy packets in flight, and their total size.
func (f *feed) load() (prompt, lazy, bytes int) {
	for _, p := range f.inFlight {
		bytes += p.charged
		if p.lazy {
			lazy++
		}
	}
	return len(f.inFlight) - lazy, lazy, bytes
}

// waiting reports whether the feed has something to send.
func (f *feed) waiting() bool {
	return f.index == 0 || len(f.roster) > 0 || len(f.queue.entries) > 0 || f.reportDue
}

// next returns the next packet, or nil if none is due. An error means that the memory budget is exhausted.
func (f *feed) next() (*packet, error) {
	m := f.member
	if !f.probing && !f.waiting() {
		return nil, nil
	}
	prompt, lazy, bytes := f.load()
	if !f.probing && (prompt >= maxInFlight || bytes >= f.window()) {
		return nil, nil
	}
	p := &packet{member: m, index: f.index, data: f.start()}
	if f.index == 0 {
		wait := m.room.partition.wait(m.room.name).Milliseconds()
		welcome := roomwire.Event{Type: roomwire.Welcome, Number: m.number, User: m.user, Wait: wait, Terms: m.terms}
		welcome.Secrets = true
		p.data = append(p.data, welcome.Record()...)
	}
	if !f.probing {
		if err := f.fill(p); err != nil {
			return nil, err
		}
		small := lazy < roomwire.MaxLazyPackets && bytes+p.charged <= roomwire.MaxLazyBytes
		p.lazy = small && f.index > 0 && m.absence == nil && !slices.ContainsFunc(p.entries, (*entry).awaited)
	}
	f.index++
	f.probing = false
	f.inFlight = append(f.inFlight, p)
	return p, nil
}

func (f *feed) start() []byte { return roomwire.StartFeed(f.member.room.partition.epoch, f.index) }

// last returns the feed's final packet, which carries the notice.
func (f *feed) last() *packet {
	p := &packet{member: f.member, index: f.index, data: append(f.start(), f.notice...)}
	f.notice = nil
	return p
}

func (f *feed) fill(p *packet) error {
	m := f.member
	limit := min(max(f.window()/maxInFlight, minPacketSize), maxPacketSize)
	size := 0
	listed := 0
	queued := 0
	for ; listed < len(f.roster) && size < limit; listed++ {
		size += len(f.roster[listed].record)
	}
	for ; queued < len(f.queue.entries) && size < limit; queued++ {
		size += len(f.queue.entries[queued].record)
	}
	if err := m.room.service.options.Budget.Reserve(budget.Buffers, size, 0); err != nil {
		return err
	}
	if m.sent.changed {
		m.sent.changed = false
		m.sent.unreported = 0
		f.reportDue = false
		p.data = append(p.data, m.sent.progress().Record()...)
	}
	p.charged, p.data, p.entries = size, slices.Grow(p.data, size), f.queue.take(queued)
	for _, other := range f.roster[:listed] {
		p.data = append(p.data, other.introduction()...)
	}
	f.roster = f.roster[listed:]
	if len(f.roster) == 0 {
		f.roster = nil
	}
	for _, e := range p.entries {
		p.data = append(p.data, e.record...)
		p.confirm = p.confirm || e.freed != nil
	}
	return nil
}

// acknowledged settles a packet and returns the number of batches in it.
func (f *feed) acknowledged(p *packet) (batches uint64) {
	if p.index >= f.probeIndex {
		f.member.endAbsence()
	}
	f.inFlight = slices.DeleteFunc(f.inFlight, func(other *packet) bool { return other == p })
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

func (f *feed) release() {
	f.queue.release()
	for _, p := range f.inFlight {
		p.releaseEntries()
	}
	f.roster = nil
	f.inFlight = nil
}

func (p *packet) releaseEntries() {
	for _, e := range p.entries {
		e.release()
	}
	p.entries = nil
}
