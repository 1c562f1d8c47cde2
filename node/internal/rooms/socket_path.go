package rooms

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/fanout"
)

const (
	// maxSocketPacket is the size above which an entry goes through the session on any link.
	maxSocketPacket = pacing.LongestMessage
	// Limits on the packets and bytes in flight, beyond which the member is asked to report at once.
	maxLazySocketPackets = 64
	maxLazySocketBytes   = 32 << 10
	// The session takes over after minSilentReviews reviews without a report. While the connection moves other bytes,
	// it waits for up to maxSilentReviews.
	minSilentReviews = 5
	maxSilentReviews = 120 // the slowest link moves maxSharedWindow by then
)

// A socketPath lets a feed bypass the node's runtime: its packets are written straight to the member's socket, and the
// member reports its position now and then. The socket guarantees nothing, so after any doubt the session repeats the
// unreported packets.
type socketPath struct {
	feed    *feed
	stream  *fanout.Feed  // nil if the member takes its feed only in the session
	target  fanout.Target // the connection of the member's latest request; zero if none can be used
	repeats []*packet     // packets that the session has yet to repeat
	silent  int           // reviews since the last report, while packets are in flight
	hurried bool          // a prompt packet is due, even if it is empty

	// Any goroutine sets these fields, and the feeder applies them.
	reported atomic.Uint64 // the index after the highest reported one
	refused  atomic.Bool
	noticed  atomic.Bool // the path is in feeder.noticed
}

// open prepares the path if the member's join asks for it.
func (s *socketPath) open(f *feed, mode string) {
	s.feed = f
	hub := f.member.room.service.options.Feeds
	if hub == nil || mode != feedwire.Encrypted && mode != feedwire.Plain {
		return
	}
	s.stream = hub.Open(f.member.runtime, mode == feedwire.Encrypted, s)
	s.follow(mode)
}

// follow switches to the connection on which the member has just sent a request. Only a request shows that a new
// connection belongs to the same run of the member's program.
func (s *socketPath) follow(mode string) {
	if s.stream == nil {
		return
	}
	var target fanout.Target
	if mode != "" {
		target = s.feed.member.room.service.options.Feeds.Locate(s.feed.member.runtime)
	}
	if target != s.target {
		s.target = target
		s.fallBack()
	}
}

func (s *socketPath) usable() bool { return s.target != fanout.Target{} }

// active reports whether the feed has packets in flight on the socket.
func (s *socketPath) active() bool { return s.feed.path == overSocket && len(s.feed.inFlight) > 0 }

// starting records that a packet is about to be sent on any path.
func (s *socketPath) starting() {
	if !s.active() {
		s.silent = 0
	}
	s.hurried = false
}

// fallBack has the session repeat all unreported packets. The member skips those that it has.
func (s *socketPath) fallBack() {
	if !s.active() {
		return
	}
	f := s.feed
	f.path = overSession
	if f.bytesInFlight > minLargeEntry {
		f.path = overBulkLane
	}
	s.repeats = append(s.repeats, f.inFlight...)
	for _, p := range f.inFlight {
		f.connection.remove(p)
		p.path = f.path
		p.lazy = false
		f.connection.add(p)
	}
	f.lazyInFlight = 0
	f.lazyBytes = 0
	f.inFlight[len(f.inFlight)-1].confirm = true
	f.schedule()
}

// takeRepeats appends the packets that the session must repeat. An error means that the memory budget is exhausted,
// and that some remain.
func (s *socketPath) takeRepeats(packets []*packet) ([]*packet, error) {
	for len(s.repeats) > 0 {
		p := s.repeats[0]
		err := p.member.room.service.options.Budget.Reserve(budget.Buffers, p.size, 0)
		if err != nil {
			return packets, err
		}
		packets = append(packets, p)
		s.repeats = s.repeats[1:]
	}
	s.repeats = nil
	return packets, nil
}

// hurry asks the member for its position.
func (s *socketPath) hurry() {
	if s.active() {
		s.hurried = true
		s.feed.schedule()
	}
}

// review falls back to the session if reports have stopped. The session then finds out whether the member is lost.
func (s *socketPath) review() {
	if !s.active() {
		return
	}
	s.silent++
	if s.silent > maxSilentReviews || s.silent > minSilentReviews && !s.feed.connection.moving() {
		s.fallBack()
	}
}

// Reported implements fanout.Listener.
func (s *socketPath) Reported(index uint64, prompt bool) {
	s.reported.Store(index + 1)
	s.feed.member.room.service.feeder.notice(s, prompt)
}

// Refused implements fanout.Listener.
func (s *socketPath) Refused() {
	s.refused.Store(true)
	s.feed.member.room.service.feeder.notice(s, true)
}

// settle applies the latest report and refusal, and returns the number of batches that the member has acknowledged.
func (s *socketPath) settle() (batches uint64) {
	f := s.feed
	s.noticed.Store(false)
	for end := s.reported.Load(); s.active() && f.inFlight[0].index < end; {
		s.silent = 0
		f.member.heard = time.Now() // a member does not sync while packets come on the socket
		f.connection.reportedAt = f.member.heard
		batches += f.acknowledged(f.inFlight[0])
	}
	refused := s.refused.Swap(false)
	if refused {
		s.fallBack()
	}
	return batches
}

// outgoing returns a packet in the form that the hub takes.
func (s *socketPath) outgoing(p *packet) fanout.Packet {
	return fanout.Packet{Feed: s.stream, To: s.target, Index: p.index, Prompt: !p.lazy, Records: p.records}
}

func (s *socketPath) close() {
	if s.stream != nil {
		s.feed.member.room.service.options.Feeds.Close(s.stream)
	}
}
