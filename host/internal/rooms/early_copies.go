package rooms

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// maxEarlySlots bounds what is remembered of one sender's copies. Beyond it, values take the reliable route.
const maxEarlySlots = 1024

// maxDatagramSources bounds the cache that saves a search through all rooms for each datagram.
const maxDatagramSources = 1024

// earlyCopies records the unordered values of one sender that have overtaken its reliable route.
type earlyCopies struct {
	newest    map[roomwire.Slot]uint64
	receiptAt time.Time // when a datagram was last confirmed
	prunedAt  uint64    // the reliable route's position at the last pruning
	used      bool      // one of the copies was taken
}

// prune makes room in a full table by forgetting the values up to last, the position of the reliable route. They are
// left over if a gap took their place there, and their keys were not used again.
func (c *earlyCopies) prune(last uint64) {
	if len(c.newest) < maxEarlySlots || last == c.prunedAt {
		return
	}
	c.prunedAt = last
	maps.DeleteFunc(c.newest, func(_ roomwire.Slot, seq uint64) bool { return seq <= last })
}

// overtook reports whether the application has a batch of the reliable route already, or a newer value. c may be nil.
func (c *earlyCopies) overtook(b *roomwire.Batch) bool {
	if c == nil {
		return false
	}
	newest := c.newest[b.Slot()]
	if b.Seq >= newest {
		delete(c.newest, b.Slot())
	}
	return b.Seq <= newest
}

// receiveCopy handles an early copy, which may be old or a duplicate.
func (r *Roster) receiveCopy(p *peer, b roomwire.Batch, path string) {
	if p == nil || p.readOnly {
		return
	}
	if p.early == nil {
		p.early = &earlyCopies{newest: map[roomwire.Slot]uint64{}}
	}
	p.early.prune(p.last)
	newest := p.early.newest
	if b.Key == "" || !b.IsFor(r.number) || b.Seq <= max(p.last, newest[b.Slot()]) || len(newest) >= maxEarlySlots {
		return
	}
	if r.term.isEarly(p.number, &b, r.view) {
		return
	}
	if p.opener != nil {
		b.Body = p.opener.Copy(&b, r.Self.ID)
	}
	if len(b.Body) > 0 {
		newest[b.Slot()] = b.Seq
		p.early.used = true
		r.push(p, &b, path)
	}
}

// datagramSender returns the member of that runtime whose datagrams have this tag, or nil.
func (r *Roster) datagramSender(runtime string, tag uint64) *peer {
	if len(r.peers.all) >= roomwire.MaxDirectLimit { // such a room has no direct paths
		return nil
	}
	if r.byTag == nil {
		r.byTag = map[datagramSource]*peer{}
		for _, p := range r.peers.all {
			r.byTag[datagramSource{runtimeOf(p.id), roomwire.DatagramTag(p.id, r.Self.ID, r.number)}] = p
		}
	}
	return r.byTag[datagramSource{runtime, tag}]
}

// ReceiveDatagram passes a datagram from a verified runtime to the membership that it is for.
func (c *Client) ReceiveDatagram(runtime string, data []byte) {
	tag, batches, err := roomwire.ReadDatagram(data)
	if err != nil {
		return
	}
	source := datagramSource{runtime, tag}
	for m := range c.receiversOf(source) {
		m.monitor.Lock()
		sender := m.state.Roster.datagramSender(runtime, tag)
		m.monitor.Unlock()
		if sender != nil && m.alive.Err() == nil {
			c.noteReceiver(source, m)
			m.monitor.Update(func() { m.receiveDatagram(sender, batches) })
			return
		}
	}
}

// A datagramSource is one member of one room, as its datagrams identify it.
type datagramSource struct {
	runtime string
	tag     uint64
}

// receiversOf yields the membership that took the source's last datagram, and then all memberships.
func (c *Client) receiversOf(source datagramSource) iter.Seq[*Membership] {
	return func(yield func(*Membership) bool) {
		c.mu.Lock()
		last := c.memberships[c.receivers[source]]
		c.mu.Unlock()
		if last != nil && !yield(last) {
			return
		}
		c.mu.Lock()
		all := slices.Collect(maps.Values(c.memberships))
		c.mu.Unlock()
		for _, m := range all {
			if !yield(m) {
				return
			}
		}
	}
}

func (c *Client) noteReceiver(source datagramSource, m *Membership) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.receivers == nil || len(c.receivers) >= maxDatagramSources {
		c.receivers = map[datagramSource]string{}
	}
	c.receivers[source] = m.endpoint.Address()
}

// receiveDatagram handles copies or a receipt. The caller must hold m.monitor.
func (m *Membership) receiveDatagram(p *peer, batches []roomwire.Batch) {
	roster := &m.state.Roster
	if roster.peers.get(p.number) != p {
		return
	}
	now := m.port.Now()
	if len(batches) == 0 {
		if l := m.state.Publisher.links[p.number]; l != nil {
			l.unordered.receiptAt = now
		}
		return
	}
	if p.readOnly {
		return
	}
	for _, b := range batches {
		b.View += roster.number
		roster.receiveCopy(p, b, directPath)
	}
	if len(p.early.newest) < maxEarlySlots && now.Sub(p.early.receiptAt) >= receiptInterval {
		p.early.receiptAt = now
		tag := roomwire.DatagramTag(roster.Self.ID, p.id, p.number)
		m.port.SendDatagrams(runtimeOf(p.id), roomwire.EncodeDatagrams(tag, p.number, nil))
	}
}

// receiveEarlyFeed handles the records that the service has sent past its feed.
func (m *Membership) receiveEarlyFeed(records []roomwire.Record) {
	m.monitor.Update(func() {
		roster := &m.state.Roster
		for _, record := range records {
			if record.Event == nil {
				roster.receiveCopy(roster.peers.get(record.Sender), record.Batch, "relay")
			} else if record.Event.Type == roomwire.Ping {
				go m.registration.syncOnce("")
			}
		}
	})
}
