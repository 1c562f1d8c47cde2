package rooms

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/fanout"
)

const (
	// maxSocketPacket is about the size of a session frame. A client sees nothing of a WebSocket message until it is
	// complete, so a larger one could make a slow connection look dead. Larger entries go through the session.
	maxSocketPacket = 72 << 10
	// maxSocketWindow stays below the relay buffer, so that the member's other traffic still fits.
	maxSocketWindow = 768 << 10
	// Limits on the packets and bytes in flight, beyond which the member is asked to report at once.
	maxLazySocketPackets = 64
	maxLazySocketBytes   = 32 << 10
	// maxSilentReviews is how many reviews may pass without a report before the session takes over.
	maxSilentReviews = 5
)

// A path is the way that a feed's next packet takes.
type path int

const (
	noPath path = iota // the packet must wait
	overSession
	overSocket
)

// A socketPath lets a feed bypass the node's runtime: its packets are written straight to the member's socket, and the
// member reports its position now and then. The socket guarantees nothing, so after any doubt the session repeats the
// unreported packets. The packets in flight are always either all on the socket or all in the session.
type socketPath struct {
	feed    *feed
	stream  *fanout.Feed  // nil if the member takes its feed only in the session
	target  fanout.Target // the connection of the member's latest request; zero if none can be used
	active  bool          // the packets in flight are on the socket
	repeats []*packet     // packets that the session has yet to repeat
	silent  int           // reviews since the last report, while packets are in flight
	hurried bool          // a prompt packet is due, even if it is empty

	// The bytes that the member has reported since the last review, and between the last two.
	recentBytes, earlierBytes int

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

// window returns how many bytes may be in flight: about what the member reads in a second. The socket has no lanes, so
// more would delay the member's other traffic on a slow connection.
func (s *socketPath) window() int {
	return min(max(s.recentBytes, s.earlierBytes, minPacketSize), maxSocketWindow)
}

// choose returns the path for the feed's next packet.
func (s *socketPath) choose() path {
	f := s.feed
	large := len(f.queue.entries) > 0 && len(f.queue.entries[0].record) > maxSocketPacket
	switch {
	case !s.usable() || f.probing || f.index == 0 || large:
		return overSession
	case s.active || len(f.inFlight) == 0:
		return overSocket
	case f.queue.bytes > maxSocketPacket && len(f.roster) == 0: // waiting would cost throughput
		return overSession
	}
	return noPath // a packet on the socket would overtake those in the session
}

// started records the path of a new packet.
func (s *socketPath) started(via path) {
	if !s.active {
		s.silent = 0
	}
	s.active = via == overSocket
	s.hurried = false
}

// fallBack has the session repeat all unreported packets. The member skips those that it has.
func (s *socketPath) fallBack() {
	if !s.active {
		return
	}
	f := s.feed
	s.active = false
	s.repeats = append(s.repeats, f.inFlight...)
	for _, p := range f.inFlight {
		p.lazy = false
	}
	f.lazyInFlight = 0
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
	if s.active {
		s.hurried = true
		s.feed.schedule()
	}
}

// review falls back to the session if reports have stopped. The session then finds out whether the member is lost.
func (s *socketPath) review() {
	s.earlierBytes = s.recentBytes
	s.recentBytes = 0
	if !s.active {
		return
	}
	s.silent++
	if s.silent > maxSilentReviews {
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
	for end := s.reported.Load(); s.active && f.inFlight[0].index < end; {
		s.active = len(f.inFlight) > 1
		s.silent = 0
		f.member.heard = time.Now() // a member does not sync while packets come on the socket
		s.recentBytes += f.inFlight[0].size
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
	s.active = false
	if s.stream != nil {
		s.feed.member.room.service.options.Feeds.Close(s.stream)
	}
}
