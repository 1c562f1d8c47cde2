package feed

import (
	"slices"
	"sync"
	"sync/atomic"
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

// Connections has a Connection for each runtime with an open feed. The feeders of a node share it. The zero value is
// ready to use.
type Connections struct {
	mu        sync.Mutex
	byRuntime map[string]*Connection
}

func (all *Connections) join(hub *fanout.Hub, runtime address.Address) *Connection {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byRuntime == nil {
		all.byRuntime = map[string]*Connection{}
	}
	c := all.byRuntime[runtime.String()]
	if c == nil {
		c = &Connection{table: all, hub: hub, runtime: runtime}
		all.byRuntime[runtime.String()] = c
	}
	c.feeds++
	return c
}

func (all *Connections) leave(c *Connection) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c.feeds--
	if c.feeds == 0 {
		delete(all.byRuntime, c.runtime.String())
	}
}

// A Connection is what the feeds of one runtime share: the measurements of its socket, and a window that follows the
// socket's limit. Feeds that find the window full take turns. It is safe for concurrent use.
type Connection struct {
	table   *Connections
	feeds   int         // guarded by the table's lock
	hub     *fanout.Hub // nil if nothing is measured
	runtime address.Address
	gauge   atomic.Pointer[pacing.Gauge]

	bytesInFlight atomic.Int64 // without those on the bulk lane

	mu         sync.Mutex
	waiting    []*Feed
	turns      uint64    // counts the packets that have entered the window
	reportedAt time.Time // when any of the feeds last had a report
}

// Refresh switches to the runtime's latest socket, and reports whether that is open.
func (c *Connection) Refresh() (connected bool) {
	if c.hub == nil {
		return false
	}
	gauge, connected := c.hub.Gauge(c.runtime)
	if gauge != nil {
		c.gauge.Store(gauge)
	}
	return connected
}

// Progress returns the measurements of the socket.
func (c *Connection) Progress() pacing.Progress {
	if c.hub == nil {
		return pacing.Unlimited
	}
	return c.gauge.Load().Load()
}

// BytesInFlight returns how much of the shared window is in use.
func (c *Connection) BytesInFlight() int { return int(c.bytesInFlight.Load()) }

// window returns how many bytes the feeds may have in flight. On the socket it leaves room for lazy packets, which stay
// unreported long after they have arrived.
func (c *Connection) window(via Path) int {
	limit := c.Progress().Limit
	if via == OverSocket {
		return min(limit*3/2+maxLazySocketBytes, maxSharedWindow)
	}
	return min(limit/2, maxSharedWindow) // the service's answers wait behind these
}

// enter reports whether a feed may send a packet. If not, the feed is scheduled again when its turn has come.
func (c *Connection) enter(f *Feed, via Path) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.BytesInFlight() < c.window(via) || f.hasTurn {
		f.hasTurn = false
		c.turns++
		f.lastTurn = c.turns
		return true
	}
	if !f.awaitsWindow {
		f.awaitsWindow = true
		c.waiting = append(c.waiting, f)
	}
	return false
}

func (c *Connection) add(p *Packet) {
	if p.Path != OverBulkLane {
		p.inWindow = p.Size
		c.bytesInFlight.Add(int64(p.Size))
	}
}

// remove frees a packet's part of the window. The caller holds the lock of the packet's service.
func (c *Connection) remove(p *Packet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytesInFlight.Add(-int64(p.inWindow))
	p.inWindow = 0
	if len(c.waiting) == 0 || c.BytesInFlight() >= c.window(OverSocket) {
		return
	}
	var longest *Feed // of another feeder, the one that has not sent for the longest time
	for _, f := range c.waiting {
		f.awaitsWindow = false
		if f.feeder == p.feed.feeder {
			f.Schedule()
			continue
		}
		if longest == nil || f.lastTurn < longest.lastTurn {
			longest = f
		}
		f.feeder.Later(f.Schedule)
	}
	if longest != nil { // the caller's own feeds would always refill the window before another feeder's round begins
		longest.hasTurn = true
	}
	c.waiting = nil
}

func (c *Connection) leave(f *Feed) {
	c.table.leave(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = slices.DeleteFunc(c.waiting, func(other *Feed) bool { return other == f })
}

func (c *Connection) reported() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reportedAt = time.Now()
}

// moving reports whether a report that is still missing may be waiting behind other packets.
func (c *Connection) moving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	longestPacket := pacing.TransferTime(min(c.BytesInFlight(), maxSocketPacket))
	return recently(c.Progress().MovedAt, busyTime+longestPacket) || recently(c.reportedAt, busyTime+longestPacket)
}

func recently(at time.Time, within time.Duration) bool {
	return !at.IsZero() && time.Since(at) < within
}
