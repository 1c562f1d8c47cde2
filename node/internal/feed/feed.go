package feed

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// A Feed is the stream of packets from one source to one client.
type Feed struct {
	feeder     *Feeder
	source     Source
	stream     uint64
	connection *Connection
	socket     socketPath
	key        key

	index      uint64 // of the next packet
	probing    bool   // a packet is due even if it is empty
	catchingUp bool   // until an acknowledgement, one packet may follow those in flight in their session
	scheduled  bool
	paused     bool
	closed     bool
	notice     []byte // the unsent last record of a closed feed

	inFlight      []*Packet
	path          Path // of those packets, or of the last one
	lazyInFlight  int  // how many of them are lazy
	bytesInFlight int
	lazyBytes     int
	detourEnd     time.Time // see detourTime

	// Connection.mu guards these fields.
	awaitsWindow bool // the feed is in Connection.waiting
	hasTurn      bool // it may send one packet even if the shared window is full again
	lastTurn     uint64
}

// Connection returns what the feed shares with the client's other feeds.
func (f *Feed) Connection() *Connection { return f.connection }

// Index returns the index of the next packet.
func (f *Feed) Index() uint64 { return f.index }

// InFlight returns the packets that have not arrived, in order.
func (f *Feed) InFlight() []*Packet { return f.inFlight }

// PromptBytes returns the bytes in flight whose acknowledgement the client does not delay.
func (f *Feed) PromptBytes() int { return f.bytesInFlight - f.lazyBytes }

// Schedule has the next round ask the source for a packet.
func (f *Feed) Schedule() {
	if !f.scheduled {
		f.scheduled = true
		f.feeder.schedule(f)
	}
}

// Probe sends an empty packet in the session, which finds out whether the client is lost.
func (f *Feed) Probe() {
	f.socket.fallBack()
	f.probing = true
	f.Schedule()
}

// CatchUp sends a client that has reconnected what it has missed. The feed would otherwise wait for acknowledgements,
// which come behind all that both ends have to repeat.
func (f *Feed) CatchUp() {
	if f.path != OverSocket && len(f.inFlight) > 0 && f.waiting() {
		f.catchingUp = true
		f.Schedule()
	}
}

// Pause stops a feed whose client has left, and frees its part of the shared window.
func (f *Feed) Pause() {
	f.paused = true
	f.Follow("")
	for _, p := range f.inFlight {
		f.connection.remove(p)
	}
}

// Resume ends a pause. The feed uses the session until the next Follow.
func (f *Feed) Resume() {
	if f.paused {
		f.paused = false
		f.connection.Refresh()
		f.CatchUp()
		f.Schedule()
	}
}

// Close ends the feed. The source hears of no more arrivals.
func (f *Feed) Close() {
	if f.closed {
		return
	}
	f.closed = true
	f.key.delete(f)
	for _, p := range f.inFlight {
		f.connection.remove(p)
	}
	f.inFlight = nil
	f.connection.leave(f)
}

// End sends a last record to the client of a closed feed. Call FallBack before Close, or it may follow a lost packet.
func (f *Feed) End(notice []byte) {
	f.notice = notice
	f.Schedule()
}

// Admit sets a packet's size, and reports whether there is memory for it.
func (f *Feed) Admit(p *Packet, size int) bool {
	p.Size = size
	return p.Path == OverSocket || f.source.Reserve(size) // a socket's buffer charges for its own copy
}

// waiting reports whether the feed has something to send.
func (f *Feed) waiting() bool {
	return f.index == 0 || f.socket.hurried || f.key.urgent || f.source.Waiting()
}

// next returns the next packet, or nil if none is due. It reports false if memory is short.
func (f *Feed) next() (p *Packet, hasMemory bool) {
	if !f.probing && !f.waiting() {
		return nil, true
	}
	backlog := f.source.Backlog()
	if f.closed {
		return nil, true
	}
	via := f.choosePath(&backlog)
	if via == noPath {
		return nil, true
	}
	empty := f.probing || f.socket.hurried && via == OverSocket
	if !empty {
		open := f.windowOpen(via, &backlog)
		if !open {
			return nil, true
		}
	}
	// The socket may take over only when the client has applied the packets in the session.
	p = &Packet{feed: f, Index: f.index, Path: via, Confirm: via != OverSocket && f.HasSocket()}
	if f.index == 0 {
		p.Records = append(p.Records, f.key.welcome(f))
	}
	if !empty {
		filled := f.source.Fill(p, f.limit(via, &backlog))
		if !filled {
			return nil, false
		}
		p.Lazy = p.Lazy && f.mayBeLazy(p)
	}
	if f.key.due && via != OverSocket {
		f.key.create(f)
		p.Records = append(p.Records, f.key.welcome(f))
	}
	f.addInFlight(p)
	return p, true
}

// mayBeLazy reports whether no window will fill if the client delays its acknowledgement of a packet.
func (f *Feed) mayBeLazy(p *Packet) bool {
	if f.index == 0 || f.key.due || p.Path == OverBulkLane {
		return false
	}
	if f.connection.BytesInFlight()+p.Size > f.connection.window(p.Path)/2 {
		return false
	}
	bytes := f.bytesInFlight + p.Size
	if p.Path == OverSocket {
		return f.lazyInFlight < maxLazySocketPackets && bytes <= maxLazySocketBytes
	}
	return !f.HasSocket() && f.lazyInFlight < roomwire.MaxLazyPackets && bytes <= roomwire.MaxLazyBytes
}

func (f *Feed) addInFlight(p *Packet) {
	f.index++
	f.probing = false
	f.catchingUp = false
	f.socket.starting(p)
	f.path = p.Path
	f.inFlight = append(f.inFlight, p)
	f.bytesInFlight += p.Size
	f.connection.add(p)
	if p.Lazy {
		f.lazyInFlight++
		f.lazyBytes += p.Size
	}
}

// last returns the feed's final packet, which carries the notice.
func (f *Feed) last() *Packet {
	p := &Packet{feed: f, Index: f.index, Path: OverSession, Records: [][]byte{f.notice}}
	if f.path == OverBulkLane { // it must not pass the packets in flight
		p.Path = f.path
	}
	f.notice = nil
	return p
}

func (f *Feed) arrived(p *Packet, reported bool) {
	f.catchingUp = false
	f.removeInFlight(p)
	f.source.Arrived(p, reported)
	if !f.closed && f.waiting() {
		f.Schedule()
	}
}

func (f *Feed) removeInFlight(p *Packet) {
	if f.inFlight[0] == p { // the usual case, in constant time
		f.inFlight[0] = nil
		f.inFlight = f.inFlight[1:]
	} else {
		f.inFlight = slices.DeleteFunc(f.inFlight, func(other *Packet) bool { return other == p })
	}
	f.bytesInFlight -= p.Size
	f.connection.remove(p)
	if p.Lazy {
		f.lazyInFlight--
		f.lazyBytes -= p.Size
	}
}
