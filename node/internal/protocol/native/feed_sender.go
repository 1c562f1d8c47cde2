package native

import (
	"math"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxUnsent is how many deliveries may wait for a feed. The others stay in the subscription, where priority, expiry
// and permissions still apply.
const maxUnsent = 64

// A feedSender sends the deliveries of a non-durable subscription in a feed. The client's one handler takes them in
// order, so a position settles them. topicFeeds.mu guards its fields, and the consumer's window.
type feedSender struct {
	*consumer
	all        *topicFeeds
	stream     *feedStream // nil before start, and after the session has lost a packet
	socketMode string      // of the client's latest request
	pending    feedQueue
	arrived    uint64 // the client has the deliveries up to this number
	handled    uint64 // and has handled those up to this one
	places     int    // how many of those are places, or were until the last grant
	credit     int    // granted to the broker and not yet used
	awaited    bool   // an unsent delivery should be settled soon
	granting   bool   // the sender is in topicFeeds.granting
	paused     bool
	stopped    bool
}

func newFeedSender(cons *consumer, all *topicFeeds) *feedSender {
	s := &feedSender{consumer: cons, all: all}
	s.pending.last = cons.epoch
	s.pending.load.concurrency = 1
	return s
}

func (s *feedSender) start(socketMode string) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.socketMode = socketMode
	s.openStream()
}

// openStream begins a feed with the deliveries that are not known to have arrived. The lock is held.
func (s *feedSender) openStream() {
	s.pending.rewind(s.arrived)
	s.stream = &feedStream{sender: s}
	s.stream.feed = s.all.feeder.Open(s.stream, s.client.runtime, s.socketMode)
}

// closeStream ends the feed. The lock is held.
func (s *feedSender) closeStream() {
	if s.stream != nil {
		s.stream.feed.Close()
		s.stream = nil
	}
}

// schedule makes a packet due if deliveries wait. The lock is held.
func (s *feedSender) schedule() {
	if s.stream != nil && len(s.pending.unsent()) > 0 {
		s.stream.feed.Schedule()
	}
}

// Deliver implements broker.Receiver.
func (s *feedSender) Deliver(d *broker.Delivery) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.credit--
	item := s.all.encode(encoding{d.Message, d.Again, s.losses.lossBefore(d), s.expiry.expiryOf(d.Message)})
	if reason := sizeProblem(item.Size() + feedwire.MaxItemOverhead); reason != "" {
		s.service.schedule(s.client.runtime, func() {
			d.TooLarge(reason)
			s.grant()
		})
		return
	}
	s.pending.push(d, item)
	s.awaited = s.awaited || d.Again || d.NearLimit()
	s.all.unflushed = append(s.all.unflushed, s)
}

// addPlace puts a place into the feed, behind the deliveries so far.
func (s *feedSender) addPlace(p *positions.Place, item *feed.Item) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if !s.stopped {
		s.pending.pushPlace(p, item)
		s.places++
		s.schedule()
	}
}

// room returns how much more credit the broker may get. The lock is held.
func (s *feedSender) room() int {
	if s.paused || s.stopped {
		return 0
	}
	deliveries := len(s.pending.all) - s.places
	return max(min(s.window-deliveries, maxUnsent-len(s.pending.unsent()))-s.credit, 0)
}

// grantLater has grant called after this round. The lock is held.
func (s *feedSender) grantLater() {
	if !s.granting {
		s.granting = true
		s.all.granting = append(s.all.granting, s)
	}
}

// grant implements sender. It first accepts the handled deliveries.
func (s *feedSender) grant() {
	s.settling.Lock()
	defer s.settling.Unlock()
	s.all.mu.Lock()
	s.granting = false
	handled := s.takeHandled(s.handled)
	reached := s.pending.reached
	s.pending.reached = nil
	s.places -= len(reached)
	more := s.room()
	s.credit += more
	s.schedule()
	s.all.mu.Unlock()
	broker.AcceptAll(handled)
	if more > 0 {
		s.source.Grant(more)
	}
	s.losses.noteProgress()
	s.reading.noteProgress(reached, len(handled) > 0)
}

// advance records that the client has handled the deliveries up to a number. The lock is held.
func (s *feedSender) advance(handled uint64) {
	if handled <= s.pending.last { // otherwise it is from another epoch
		s.handled = max(s.handled, handled)
	}
}

// progress applies a position from a request.
func (s *feedSender) progress(p *message.FeedProgress) {
	s.all.locked(func() {
		s.advance(p.Handled)
		if s.stream != nil && s.stream.feed.Stream() == p.Stream {
			s.stream.feed.Reach(p.Next)
		}
	})
	s.grant()
}

// follow switches to the connection of a renewal. p may be nil.
func (s *feedSender) follow(socketMode string, p *message.FeedProgress) {
	if p != nil {
		s.progress(p)
	}
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.socketMode = socketMode
	if s.stream != nil {
		s.stream.feed.Connection().Refresh()
		s.stream.feed.Follow(socketMode)
	}
}

// settle implements sender. The later deliveries of a returned one's group are taken back, and the client skips them.
func (s *feedSender) settle(n uint64, how broker.Outcome, reason string) (givenUp bool) {
	if how == broker.Accepted {
		s.progress(&message.FeedProgress{Handled: n})
		return false
	}
	defer s.grant()
	s.settling.Lock()
	defer s.settling.Unlock()
	s.revokeCredit()
	earlier, returned := s.takeReturned(n)
	broker.AcceptAll(earlier)
	if len(returned) == 0 {
		return false
	}
	fail(returned[0], how, reason, returned[1:])
	return returned[0].WasGivenUp()
}

// takeReturned removes the deliveries before number n, and then that one and its followers.
func (s *feedSender) takeReturned(n uint64) (earlier, returned []*broker.Delivery) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if n == 0 || n > s.pending.last {
		return nil, nil
	}
	earlier = s.pending.takeThrough(n - 1)
	returned = s.pending.takeThrough(n)
	if len(returned) > 0 && returned[0].Message.Group != "" {
		returned = append(returned, s.pending.takeGroup(returned[0].Message.Group)...)
	}
	return earlier, returned
}

// revokeCredit stops deliveries until the next grant. settling is held.
func (s *feedSender) revokeCredit() {
	revoked := s.source.Revoke(math.MaxInt)
	s.all.locked(func() { s.credit -= revoked })
}

// assumeReceipts implements sender.
func (s *feedSender) assumeReceipts() {
	s.all.locked(func() {
		s.closeStream()
		s.stopped = true
		s.handled = s.pending.last
	})
	s.grant()
}

// pause implements sender.
func (s *feedSender) pause() {
	s.settling.Lock()
	defer s.settling.Unlock()
	s.revokeCredit()
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.paused = true
	if s.stream != nil {
		s.stream.feed.Pause()
	}
}

// resume implements sender.
func (s *feedSender) resume(bool) {
	s.all.locked(func() {
		s.paused = false
		if s.stream != nil {
			s.stream.outageEnd = s.stream.feed.Index() + 1
		}
	})
	s.grant() // first, so that one packet has what the client has missed
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if s.stream != nil {
		s.stream.feed.Resume()
	} else if !s.stopped {
		s.openStream()
	}
}

// stop implements sender.
func (s *feedSender) stop() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.closeStream()
	s.stopped = true
	s.pending = feedQueue{}
}
