package native

import (
	"slices"

	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/services"
)

// maxLazyDeliveries is the most that a subscription may hold while it waits for a feed's delayed report.
const maxLazyDeliveries = 128

// A feedStream is the feed.Source of a feedSender. It lasts until the session loses a packet.
type feedStream struct {
	feed.ItemWriter
	sender *feedSender
	feed   *feed.Feed
	// outageEnd is the index after the packets that an outage may have cost. The loss of a later one has another cause,
	// such as the client's policy, and would only recur.
	outageEnd uint64
}

// Waiting implements feed.Source.
func (x *feedStream) Waiting() bool { return len(x.sender.pending.unsent()) > 0 }

// perPacket returns how many deliveries a packet may have. The client reports whole packets, so a fixed window must
// hold several.
func (x *feedStream) perPacket() int {
	if x.sender.pace == nil {
		return max(x.sender.window/feed.MaxInFlight, 1)
	}
	return maxUnsent
}

// Backlog implements feed.Source.
func (x *feedStream) Backlog() feed.Backlog {
	q := &x.sender.pending
	b := feed.Backlog{Bytes: q.unsentBytes, Window: maxUnsettledBytes}
	if unsent := q.unsent(); len(unsent) > 0 {
		b.First = unsent[0].item.Size()
		b.Full = len(unsent) >= min(x.perPacket(), maxUnsent/2)
		b.Held = x.feed.Index() > 0 && !x.fits(&unsent[0], 0)
	}
	return b
}

// fits reports whether the client has room for a delivery, after so many bytes that are not yet counted.
func (x *feedStream) fits(d *feedDelivery, after int) bool {
	unhandled := x.sender.pending.load.bytes + after
	return d.number != 0 || unhandled == 0 || unhandled+len(d.Message.Body) <= maxUnsettledBytes
}

// measure returns how many deliveries a packet takes, and their size.
func (x *feedStream) measure(p *feed.Packet, limit feed.Limit) (count, size int) {
	unsent := x.sender.pending.unsent()
	for count < min(len(unsent), x.perPacket()) {
		d := &unsent[count]
		delaysAnswers := p.Index == 0 && d.item.Size() > limit.Max // the welcome takes the default lane
		if delaysAnswers || !limit.Admits(size, d.item.Size()) || !x.fits(d, size) {
			break
		}
		count++
		size += d.item.Size()
	}
	return count, size
}

// Fill implements feed.Source.
func (x *feedStream) Fill(p *feed.Packet, limit feed.Limit) bool {
	s := x.sender
	count, size := x.measure(p, limit)
	yields := s.transit.yield(size)
	if yields {
		return false
	}
	admitted := x.feed.Admit(p, size)
	if !admitted {
		return false
	}
	p.Records = slices.Grow(p.Records, 2*count+1)
	var last uint64
	for range count {
		d := s.pending.next()
		x.WriteAt(p, d.item, d.number, d.follows, d.Delivery.HistoryPosition())
		last = d.number
	}
	p.Content = last
	few := len(s.pending.all) <= min(s.window/2, maxLazyDeliveries)
	p.Lazy = few && !s.awaited && !s.service.Budget.Above(50)
	s.awaited = s.awaited && x.Waiting()
	if s.room() > s.credit {
		s.grantLater()
	}
	return true
}

// Reserve implements feed.Source.
func (x *feedStream) Reserve(size int) bool {
	t := &x.sender.transit
	reserved := t.reserveMemory(size)
	if !reserved {
		return false
	}
	reserved = t.reserveLane(size)
	if !reserved {
		t.releaseMemory(size)
	}
	return reserved
}

// Release implements feed.Source.
func (x *feedStream) Release(size int) {
	x.sender.transit.releaseMemory(size)
	x.sender.transit.releaseLane(size)
}

// Post implements feed.Source. The client's session acknowledges a packet only when it is applied.
func (x *feedStream) Post(p *feed.Packet, _ bool) {
	s := x.sender
	lane := ""
	if p.Path == feed.OverBulkLane {
		lane = laneNames[s.lane]
	}
	s.service.Runtime.Deliver(services.Delivery{
		To: s.address, Lane: lane, Value: p.EncodeItems(s.epoch), Lazy: p.Lazy, Done: p.Finish,
	})
}

// Arrived implements feed.Source. A client reports a packet on the socket only when it has handled it.
func (x *feedStream) Arrived(p *feed.Packet, reported bool) {
	s := x.sender
	last, _ := p.Content.(uint64)
	s.arrived = max(s.arrived, last)
	greeted := s.reading != nil && last == s.epoch+1 // the first place alone is not worth a request
	if reported || greeted {
		s.advance(s.arrived)
		s.grantLater()
	}
}

// Finished implements feed.Source.
func (x *feedStream) Finished(p *feed.Packet, err error) {
	s := x.sender
	if err == nil || s.stream != x {
		return
	}
	s.closeStream()
	switch {
	case s.paused:
	case p.Index < x.outageEnd:
		s.openStream()
	default:
		s.Ended(err)
	}
}
