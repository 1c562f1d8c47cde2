package feed

import (
	"time"

	"github.com/hyroute/hyroute/internal/congestion"
)

// A Path is the way that a feed's packets take. Only one path keeps their order, so a feed has all its packets in
// flight on the same one.
type Path int

// The paths.
const (
	noPath       Path = iota // the packet must wait
	OverSession              // the default lane, which also has the service's answers
	OverBulkLane             // large records and backlogs, which must not delay those answers
	OverSocket
)

// Records that arrive while a feed's window is full share the next packet. A small window gets fewer packets in flight
// rather than small ones, because a packet costs about the same whatever it carries.
const (
	MaxInFlight   = 4 // prompt packets, unless they are full
	minPacketSize = 48 << 10
	maxPacketSize = 256 << 10
)

// minLargeRecord is what the slowest link moves in under a second.
const minLargeRecord = 6 << 10

// A change of path costs a round trip. On a long link, a large record therefore takes the packets around it to the bulk
// lane. The feed returns to the socket at its next pause, or after detourTime.
const (
	longRoundTrip     = 20 * time.Millisecond
	detourTime        = time.Minute
	maxDetourInFlight = 64 // replaces MaxInFlight
)

// largeRecord returns the size above which a record is not written to the socket. A session splits it, so that other
// traffic can pass, and a page sees progress.
func (f *Feed) largeRecord() int {
	return min(max(f.connection.Progress().PacketSize(), minLargeRecord), maxSocketPacket)
}

func (f *Feed) startsLarge(b *Backlog) bool {
	return b.First > minLargeRecord && b.First > f.largeRecord()
}

// needsDetour reports whether the next record is a large one on a long link.
func (f *Feed) needsDetour(b *Backlog) bool {
	return f.startsLarge(b) && f.connection.Progress().RoundTrip >= longRoundTrip
}

func (f *Feed) onDetour() bool { return f.path == OverBulkLane && time.Now().Before(f.detourEnd) }

// preferredPath returns the path that suits the next packet.
func (f *Feed) preferredPath(b *Backlog) Path {
	switch {
	case f.index == 0 && b.Bulk:
		return OverBulkLane
	case f.probing || f.index == 0:
		return OverSession
	case f.HasSocket() && !f.key.due && !f.catchingUp && !f.startsLarge(b):
		return OverSocket
	case b.Bytes > f.largeRecord():
		return OverBulkLane
	}
	return OverSession
}

// choosePath returns the path for the next packet. To change paths, the feed waits until the packets in flight have
// arrived, unless repeating them adds little to the traffic.
func (f *Feed) choosePath(b *Backlog) Path {
	preferred := f.preferredPath(b)
	detour := f.needsDetour(b)
	if detour {
		f.detourEnd = time.Now().Add(detourTime)
	}
	switch {
	case len(f.inFlight) == 0 || preferred == f.path:
		return preferred
	case detour && f.path == OverSocket && preferred == OverBulkLane && f.bytesInFlight <= b.First/2:
		f.socket.repeatOn(OverBulkLane)
		return noPath // until the next round, which begins with the repeats
	case f.onDetour():
		return f.path
	case f.path == OverSocket && f.inFlight[len(f.inFlight)-1].Lazy:
		f.socket.hurried = true // an empty packet asks for the report
		return OverSocket
	case f.path == OverBulkLane && (preferred == OverSession || b.Bytes > maxSocketPacket):
		return f.path // the wait would cost throughput
	case preferred == OverSocket && b.Urgent:
		return f.path
	}
	return noPath
}

// limit returns how much a packet on a path may hold.
func (f *Feed) limit(via Path, b *Backlog) Limit {
	progress := f.connection.Progress()
	full := minPacketSize
	if via != OverSocket {
		full = max(b.Window/MaxInFlight, minPacketSize)
	}
	if via == OverBulkLane {
		return Limit{Full: min(full, progress.Limit, maxPacketSize), Max: 2 * maxPacketSize}
	}
	full = min(full, progress.PacketSize())
	return Limit{Full: full, Max: max(full, f.largeRecord())}
}

// windowOpen reports whether another packet may be sent on a path. If only the shared window is full, the feed is
// scheduled again when that has room.
func (f *Feed) windowOpen(via Path, b *Backlog) bool {
	c := f.connection
	quiet := !b.More && b.Bytes <= congestion.SmallMessage
	few := len(f.inFlight)-f.lazyInFlight < MaxInFlight || f.catchingUp || b.Full
	few = few || f.onDetour() && len(f.inFlight) < maxDetourInFlight
	if via == OverSocket && !few {
		// Packets on the socket are smaller, so full ones are limited only by their bytes. So are those of a quiet feed,
		// whose reports come late because of the busy ones.
		few = b.Bytes >= f.limit(via, b).Full || quiet && f.bytesInFlight < min(c.BytesInFlight(), minLargeRecord)
	}
	if !few || f.bytesInFlight >= b.Window || b.Held {
		return false
	}
	if quiet || via == OverBulkLane || f.index == 0 {
		return true
	}
	return c.enter(f, via)
}
