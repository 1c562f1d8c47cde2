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
	// busyTime is how long a socket counts as busy after it has moved a backlog.
	busyTime = 5 * time.Second
)

// A connection is what the feeds of one runtime share: the measurements of its socket, and a window that follows the
// socket's limit. Feeds that find the window full take turns.
type connection struct {
	hub     *fanout.Hub // nil if nothing is measured
	runtime address.Address
	gauge   *pacing.Gauge

	bytesInFlight int // without those on the bulk lane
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

// window returns how many bytes the feeds may have in flight. On the socket it leaves room for lazy packets, which stay
// unreported long after they have arrived.
func (c *connection) window(via path) int {
	limit := c.progress().Limit
	if via == overSocket {
		return min(limit*3/2+maxLazySocketBytes, maxSharedWindow)
	}
	return min(limit/2, maxSharedWindow) // the service's answers wait behind these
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
	if p.path != overBulkLane {
		c.bytesInFlight += p.size
	}
}

func (c *connection) remove(p *packet) {
	if p.path != overBulkLane {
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
