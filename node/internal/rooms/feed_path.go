package rooms

import "github.com/hyroute/hyroute/internal/congestion"

// A path is the way that a feed's packets take. Only one path keeps their order, so a feed has all its packets in
// flight on the same one.
type path int

const (
	noPath       path = iota // the packet must wait
	overSession              // the default lane, which also has the service's answers
	overBulkLane             // large entries and backlogs, which must not delay those answers
	overSocket
)

// minLargeEntry is what the slowest link moves in under a second.
const minLargeEntry = 6 << 10

func (p path) lane() string {
	if p == overBulkLane {
		return bulkFeedLane
	}
	return ""
}

// largeEntry returns the size above which an entry is not written to the socket. A session splits it, so that other
// traffic can pass, and a page sees progress.
func (f *feed) largeEntry() int {
	return min(max(f.connection.progress().PacketSize(), minLargeEntry), maxSocketPacket)
}

// preferredPath returns the path that suits the next packet.
func (f *feed) preferredPath() path {
	large := len(f.queue.entries) > 0 && len(f.queue.entries[0].record) > f.largeEntry()
	switch {
	case f.index == 0 && f.member.room.service.feeder.bulkPackets[f.member.id] > 0:
		// The welcome must not pass packets of the previous membership, which the member would take for this one's.
		return overBulkLane
	case f.probing || f.index == 0:
		return overSession
	case f.socket.usable() && !f.key.due && !f.catchingUp && !large:
		return overSocket
	case f.queue.bytes > f.largeEntry():
		return overBulkLane
	}
	return overSession
}

// choosePath returns the path for the next packet. To change paths, the feed waits until the packets in flight have
// arrived, because repeating them would add to the traffic.
func (f *feed) choosePath() path {
	preferred := f.preferredPath()
	switch {
	case len(f.inFlight) == 0 || preferred == f.path:
		return preferred
	case f.path == overSocket && f.inFlight[len(f.inFlight)-1].lazy:
		f.socket.hurried = true // an empty packet asks for the report
		return overSocket
	case f.path == overBulkLane && (preferred == overSession || f.queue.bytes > maxSocketPacket):
		return f.path // the wait would cost throughput
	case preferred == overSocket && f.ready != nil && len(f.roster) == 0:
		return f.path // the wait would cost the join a round trip
	}
	return noPath
}

// packetLimit returns the size at which a packet is full.
func (f *feed) packetLimit(via path) int {
	limit := minPacketSize
	if via != overSocket {
		limit = max(f.window()/maxInFlight, minPacketSize)
	}
	if via == overBulkLane {
		return min(limit, f.connection.progress().Limit, maxPacketSize)
	}
	return min(limit, f.connection.progress().PacketSize())
}

// windowOpen reports whether another packet may be sent on a path. If only the shared window is full, the feed is
// scheduled again when that has room.
func (f *feed) windowOpen(via path) bool {
	c := f.connection
	quiet := len(f.roster) == 0 && f.queue.bytes <= congestion.SmallMessage
	few := len(f.inFlight)-f.lazyInFlight < maxInFlight || f.catchingUp
	if via == overSocket && !few {
		// Packets on the socket are smaller, so full ones are limited only by their bytes. So are those of a quiet feed,
		// whose reports come late because of the busy ones.
		few = f.queue.bytes >= f.packetLimit(via) || quiet && f.bytesInFlight < min(c.bytesInFlight, minLargeEntry)
	}
	if !few || f.bytesInFlight >= f.window() || f.unordered.full(f) {
		return false
	}
	if quiet || via == overBulkLane || f.index == 0 || c.bytesInFlight < c.window(via) {
		return true
	}
	c.wait(f)
	return false
}
