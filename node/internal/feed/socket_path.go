package feed

import (
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/fanout"
)

const (
	// maxSocketPacket is the size above which a record goes through the session on any link.
	maxSocketPacket = pacing.LongestMessage
	// Limits on the packets and bytes in flight, beyond which the client is asked to report at once.
	maxLazySocketPackets = 64
	maxLazySocketBytes   = 32 << 10
	// The session takes over after minSilentReviews reviews without a report. While the connection moves other bytes,
	// it waits for up to maxSilentReviews.
	minSilentReviews = 5
	maxSilentReviews = 120 // the slowest link moves maxSharedWindow by then
)

// A socketPath lets a feed bypass the node's runtime: its packets are written straight to the client's socket, and the
// client reports its position now and then. The socket guarantees nothing, so after any doubt the session repeats the
// unreported packets.
type socketPath struct {
	feed    *Feed
	target  fanout.Target // the connection of the client's latest request; zero if none can be used
	repeats []*Packet     // packets that the session has yet to repeat
	silent  int           // reviews since the last report, while packets are in flight
	watched bool          // the path is in Feeder.watched
	hurried bool          // a prompt packet is due, even if it is empty

	// Any goroutine sets these fields, and the feeder applies them.
	reported atomic.Uint64 // the index after the highest reported one
	refused  atomic.Bool
	noticed  atomic.Bool // the path is in Feeder.noticed
}

// Follow switches to the connection on which the client has just sent a request, or with an empty mode to the session.
// Only a request shows that a new connection belongs to the same run of the client's program.
func (f *Feed) Follow(mode string) {
	var target fanout.Target
	if mode != "" && f.key.mode != "" {
		target = f.feeder.options.Hub.Locate(f.connection.runtime)
	}
	if target != f.socket.target {
		f.socket.target = target
		f.socket.fallBack()
	}
}

// HasSocket reports whether the feed can write to a socket.
func (f *Feed) HasSocket() bool { return f.socket.target != fanout.Target{} }

// FallBack has the session repeat all unreported packets. The client skips those that it has.
func (f *Feed) FallBack() { f.socket.fallBack() }

// Hurry asks the client for its position.
func (f *Feed) Hurry() {
	if f.socket.active() {
		f.socket.hurried = true
		f.Schedule()
	}
}

// Reach takes the client's word, from a request, that it has all packets before this index.
func (f *Feed) Reach(end uint64) { f.socket.reach(end, false) }

// active reports whether the feed has packets in flight on the socket.
func (s *socketPath) active() bool { return s.feed.path == OverSocket && len(s.feed.inFlight) > 0 }

// starting records that a packet is about to be sent on any path.
func (s *socketPath) starting(p *Packet) {
	if !s.active() {
		s.silent = 0
	}
	s.hurried = false
	if p.Path == OverSocket && !s.watched {
		s.feed.feeder.watch(s)
	}
}

func (s *socketPath) fallBack() {
	if !s.active() {
		return
	}
	if s.feed.bytesInFlight > minLargeRecord {
		s.repeatOn(OverBulkLane)
	} else {
		s.repeatOn(OverSession)
	}
}

// repeatOn moves the packets in flight from the socket to a lane of the session.
func (s *socketPath) repeatOn(lane Path) {
	f := s.feed
	f.path = lane
	s.repeats = append(s.repeats, f.inFlight...)
	for _, p := range f.inFlight {
		f.connection.remove(p)
		p.Path = f.path
		p.Lazy = false
		f.connection.add(p)
	}
	f.lazyInFlight = 0
	f.lazyBytes = 0
	f.inFlight[len(f.inFlight)-1].Confirm = true
	f.Schedule()
}

// takeRepeats appends the packets that the session must repeat. It reports false if some remain for lack of memory.
func (s *socketPath) takeRepeats(packets []*Packet) (_ []*Packet, all bool) {
	for len(s.repeats) > 0 {
		p := s.repeats[0]
		reserved := s.feed.source.Reserve(p.Size)
		if !reserved {
			return packets, false
		}
		packets = append(packets, p)
		s.repeats = s.repeats[1:]
	}
	s.repeats = nil
	return packets, true
}

// review falls back to the session if reports have stopped. The session then finds out whether the client is lost.
func (s *socketPath) review() {
	s.silent++
	if s.silent > maxSilentReviews || s.silent > minSilentReviews && !s.feed.connection.moving() {
		s.fallBack()
	}
}

// Reported implements fanout.Listener.
func (s *socketPath) Reported(index uint64, prompt bool) {
	s.reported.Store(index + 1)
	s.feed.feeder.notice(s, prompt)
}

// Refused implements fanout.Listener.
func (s *socketPath) Refused() {
	s.refused.Store(true)
	s.feed.feeder.notice(s, true)
}

// settle applies the latest report and refusal.
func (s *socketPath) settle() {
	s.noticed.Store(false)
	s.reach(s.reported.Load(), true)
	refused := s.refused.Swap(false)
	if refused {
		s.fallBack()
	}
}

func (s *socketPath) reach(end uint64, reported bool) {
	f := s.feed
	if !s.active() || f.inFlight[0].Index >= end {
		return
	}
	s.silent = 0
	f.connection.reported()
	for s.active() && f.inFlight[0].Index < end {
		f.arrived(f.inFlight[0], reported)
	}
}

// outgoing returns a packet in the form that the hub takes.
func (s *socketPath) outgoing(p *Packet) fanout.Packet {
	return fanout.Packet{Feed: s.feed.key.stream, To: s.target, Index: p.Index, Prompt: !p.Lazy, Records: p.Records}
}
