package rooms

// A path is the way that a feed's packets take. Only one path keeps their order, so a feed has all its packets in
// flight on the same one.
type path int

// A session keeps its order, so packets are sorted into three, and none waits behind much larger ones. The constants
// rise with the size.
const (
	noPath         path = iota // the packet must wait
	overSession                // the default lane, which also has the service's answers
	overMediumLane             // backlogs within the socket's budget, and the repeats of a socket's packets
	overBulkLane               // larger entries and backlogs
	overSocket
)

const (
	mediumLane = "hyroute.feed-medium"
	bulkLane   = "hyroute.feed"
)

const (
	// smallFeed is how many bytes a feed may have outstanding regardless of the window that it shares, so that a quiet
	// room never waits for the busy ones.
	smallFeed = 2 << 10
	// tinyFeed is how many bytes a feed may add to a crowded session, where they wait less than on another lane.
	tinyFeed = 600
	// minCrowd is what the slowest link moves in half a second.
	minCrowd = 4 << 10
	// minLargeEntry is what the slowest link moves in under a second.
	minLargeEntry = 6 << 10
)

func (p path) lane() string {
	switch p {
	case overMediumLane:
		return mediumLane
	case overBulkLane:
		return bulkLane
	}
	return ""
}

// isExtraLane reports whether the path is a session in which packets delay neither answers nor small packets.
func (p path) isExtraLane() bool { return p == overMediumLane || p == overBulkLane }

// largeEntry returns the size above which an entry is not written to the socket. A session splits it, so that other
// traffic can pass, and a page sees progress.
func (f *feed) largeEntry() int {
	return min(max(f.connection.progress().Budget, minLargeEntry), maxSocketPacket)
}

// preferredPath returns the path that suits the next packet.
func (f *feed) preferredPath() path {
	first := 0
	if len(f.queue.entries) > 0 {
		first = len(f.queue.entries[0].record)
	}
	switch {
	case f.probing || f.index == 0:
		return overSession
	case f.socket.usable() && !f.key.due && !f.catchingUp && (first <= minLargeEntry || first <= f.largeEntry()):
		return overSocket
	case f.queue.bytes > max(f.connection.progress().Budget, minLargeEntry):
		return overBulkLane
	case f.crowdsSession():
		return overMediumLane
	}
	return overSession
}

// crowdsSession reports whether the feed's backlog, with those of other feeds, would delay the service's answers. A
// lone feed does not change its path for that after a lazy packet, whose acknowledgement comes late.
func (f *feed) crowdsSession() bool {
	if f.queue.bytes <= tinyFeed || f.lastIsLazy() && f.connection.isAlone(f) {
		return false
	}
	return f.connection.bytesInFlight+f.queue.bytes > max(f.connection.progress().Rate/2, minCrowd)
}

func (f *feed) lastIsLazy() bool { return len(f.inFlight) > 0 && f.inFlight[len(f.inFlight)-1].lazy }

// choosePath returns the path for the next packet. To change paths, the feed waits until the packets in flight have
// arrived, because repeating them would add to the traffic.
func (f *feed) choosePath() path {
	preferred := f.preferredPath()
	switch {
	case len(f.inFlight) == 0 || preferred == f.path:
		return preferred
	case f.path == overSocket && f.lastIsLazy():
		f.socket.hurried = true // an empty packet asks for the report
		return overSocket
	case f.path == overSocket:
		return noPath
	case preferred < f.path: // a lane for larger packets takes smaller ones too
		return f.path
	case preferred == overSocket && f.staysInSession():
		return f.path
	}
	return noPath
}

// staysInSession reports whether a feed that could return to the socket should not wait for that.
func (f *feed) staysInSession() bool {
	switch {
	case len(f.roster) > 0:
		return false
	case f.ready != nil: // the wait would cost the join a round trip
		return true
	case f.path != overBulkLane && f.crowdsSession(): // small packets would wait behind the backlog
		return false
	}
	return f.queue.bytes > maxSocketPacket // the wait would cost throughput
}

// packetLimit returns the size at which a packet is full.
func (f *feed) packetLimit(via path) int {
	p := f.connection.progress()
	if via == overSocket && f.connection.isAlone(f) { // a packet costs about the same whatever it carries
		return min(max(p.Budget, p.PacketSize()), minPacketSize)
	}
	if via == overSocket {
		return min(p.PacketSize(), minPacketSize)
	}
	limit := min(max(f.window()/maxInFlight, minPacketSize), maxPacketSize)
	if via == overSession {
		return min(limit, p.PacketSize())
	}
	return min(limit, p.Budget)
}

// windowOpen reports whether another packet may be sent on a path. If only the shared window is full, the feed is
// scheduled again when that has room.
func (f *feed) windowOpen(via path) bool {
	small := len(f.roster) == 0 && f.bytesInFlight-f.lazyBytes+f.queue.bytes <= smallFeed
	few := len(f.inFlight)-f.lazyInFlight < maxInFlight || f.catchingUp
	if via == overSocket && !few {
		// Packets on the socket are smaller, so full ones are limited only by their bytes. So are those of a quiet feed,
		// whose reports come late because of the busy ones.
		few = f.queue.bytes >= f.packetLimit(via) || small && !f.connection.isAlone(f)
	}
	if !few || f.bytesInFlight >= f.window() {
		return false
	}
	if small || via.isExtraLane() || f.index == 0 || f.connection.bytesInFlight < f.connection.window(f, via) {
		return true
	}
	f.connection.wait(f)
	return false
}
