package rooms

import (
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// maxSharedWindow stays below the relay buffer, so that the runtime's other traffic still fits.
	maxSharedWindow = 768 << 10
	// idleSocketWindow leaves room for lazy packets, which stay unreported long after they have arrived.
	idleSocketWindow = 2 * maxLazySocketBytes
	// busyTime is how long a socket counts as busy after it has moved a backlog.
	busyTime = 5 * time.Second
)

// A connection is what the feeds of one runtime share: the measurements of its socket, and a window that follows the
// socket's budget. Feeds that find the window full take turns.
type connection struct {
	hub     *fanout.Hub // nil if nothing is measured
	runtime address.Address
	gauge   *pacing.Gauge

	bytesInFlight int // without those on the extra lanes
	waiting       []*feed
	reportedAt    time.Time // when any of the feeds last had a report
	review        reviewState
}

func newConnection(hub *fanout.Hub, runtime address.Address) *connection {
	c := &connection{hub: hub, runtime: runtime}
	c.refresh()
	return c
}

// refresh switches to the runtime's latest socket, and reports whether that is open.
func (c *connection) refresh() (connected bool) {
	if c.hub == nil {
		return false
	}
	gauge, connected := c.hub.Gauge(c.runtime)
	if gauge != nil {
		c.gauge = gauge
	}
	return connected
}

func (c *connection) progress() pacing.Progress {
	if c.hub == nil {
		return pacing.Unlimited
	}
	return c.gauge.Load()
}

// window returns how many bytes the feeds may have in flight before f must wait. It exceeds the socket's budget by
// enough to keep the socket supplied.
func (c *connection) window(f *feed, via path) int {
	p := c.progress()
	window := min(p.Budget*3/2+p.PacketSize(), maxSharedWindow)
	if via != overSocket || window >= idleSocketWindow {
		return window
	}
	// A feed with nothing in flight must not wait for what another one sent while it was alone.
	if f.bytesInFlight == 0 || c.isAlone(f) || !recently(p.MovedAt, busyTime) {
		return idleSocketWindow
	}
	return window
}

// isAlone reports whether no other feed has packets in flight or waiting.
func (c *connection) isAlone(f *feed) bool {
	return c.bytesInFlight <= f.bytesInFlight && (len(c.waiting) == 0 || len(c.waiting) == 1 && f.awaitsWindow)
}

func recently(at time.Time, within time.Duration) bool {
	return !at.IsZero() && time.Since(at) < within
}

// wait has a feed scheduled again when the window has room.
func (c *connection) wait(f *feed) {
	if !f.awaitsWindow {
		f.awaitsWindow = true
		c.waiting = append(c.waiting, f)
	}
}

func (c *connection) add(p *packet) {
	if !p.path.isExtraLane() {
		c.bytesInFlight += p.size
	}
}

func (c *connection) remove(p *packet) {
	if !p.path.isExtraLane() {
		c.bytesInFlight -= p.size
	}
	waiting := c.waiting
	c.waiting = nil
	for _, f := range waiting {
		f.awaitsWindow = false
		f.schedule()
	}
}

// moving reports whether a report that is still missing may be waiting behind other packets.
func (c *connection) moving() bool {
	longestPacket := pacing.TransferTime(min(c.bytesInFlight, maxSocketPacket))
	return recently(c.progress().MovedAt, busyTime+longestPacket) || recently(c.reportedAt, busyTime+longestPacket)
}
