package feed

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	settleDelay    = 100 * time.Millisecond // how long the acknowledgement of a lazy packet waits for a round
	busyPause      = time.Millisecond       // requests this soon after a round are batched into the next round
	memoryRetry    = 20 * time.Millisecond
	reviewInterval = time.Second
)

// maxInlineFeeds is the most packets that a request's goroutine sends itself. More would delay the next request.
const maxInlineFeeds = 32

// Options configure a Feeder. Locked is required.
type Options struct {
	// Locked runs an action with the service's lock held, unless the service is closed.
	Locked func(action func())
	// Hub writes to the clients' sockets. If it is nil, all packets go through sessions.
	Hub *fanout.Hub
	// Connections is shared with the node's other feeders.
	Connections *Connections
	// ManualKeys leaves it to the service to call Feed.ReplaceKey.
	ManualKeys bool
	// Send replaces Feeder.Send in each round. It runs without the lock.
	Send func(Round)
}

// A Round holds the packets that are sent together, by path.
type Round struct {
	Session []*Packet
	Socket  []fanout.Packet
	inline  bool // a reply follows, which flushes the packets
}

// A Feeder sends the packets of a service's feeds, in rounds. It posts them in order, and without the service's lock.
type Feeder struct {
	options Options
	wake    chan struct{}

	posting   sync.Mutex // held for a whole round
	lastRound time.Time

	// The service's lock guards these fields.
	due        []*Feed
	starved    []*Feed       // those that wait for memory
	watched    []*socketPath // those that may have unreported packets
	collecting bool          // the current round will collect newly due feeds, so no wake-up is needed

	mu          sync.Mutex // guards the following; separate, because the runtime's loop must not wait for the service
	finished    []*Packet
	noticed     []*socketPath // those with a new report or refusal
	tasks       []func()
	settleTimer *time.Timer
}

// NewFeeder returns a feeder. The caller must Run it.
func NewFeeder(o Options) *Feeder {
	f := &Feeder{options: o, wake: make(chan struct{}, 1)}
	if o.Connections == nil {
		f.options.Connections = &Connections{}
	}
	if o.Send == nil {
		f.options.Send = f.Send
	}
	f.settleTimer = time.AfterFunc(settleDelay, f.Wake)
	return f
}

// Open begins a feed to a runtime, whose request has asked for the socket with mode. The caller must Close the feed.
func (f *Feeder) Open(source Source, runtime address.Address, mode string) *Feed {
	feed := &Feed{feeder: f, source: source, connection: f.options.Connections.join(f.options.Hub, runtime)}
	feed.socket.feed = feed
	feed.stream = 1 + rand.Uint64N(feedwire.MaxNumber)
	feed.connection.Refresh()
	if f.options.Hub != nil && (mode == feedwire.Encrypted || mode == feedwire.Plain) {
		feed.key.mode = mode
		feed.key.create(feed)
		feed.Follow(mode)
	}
	feed.Schedule()
	return feed
}

// Reaches reports whether a feed could now write to a runtime's socket. It needs no lock.
func (f *Feeder) Reaches(runtime address.Address) bool {
	return f.options.Hub != nil && f.options.Hub.Locate(runtime) != fanout.Target{}
}

// Wake makes a round due. It needs no lock.
func (f *Feeder) Wake() { nonblocking.Signal(f.wake) }

func (f *Feeder) schedule(feed *Feed) {
	f.due = append(f.due, feed)
	if len(f.due) == 1 && !f.collecting {
		f.Wake()
	}
}

func (f *Feeder) after(delay time.Duration, action func()) *time.Timer {
	return time.AfterFunc(delay, func() { f.options.Locked(action) })
}

// Run sends rounds until done is closed.
func (f *Feeder) Run(done <-chan struct{}) {
	for {
		select {
		case <-f.wake:
		case <-done:
			return
		}
		f.posting.Lock()
		f.round(nil)
		f.posting.Unlock()
	}
}

// Serve takes the service's lock, and runs a request's action. Unless the feeder is busy, Serve also posts the
// resulting packets, which is cheaper than waking the feeder's goroutine. They are flushed with the caller's reply.
func (f *Feeder) Serve(action func()) {
	if f.posting.TryLock() {
		if time.Since(f.lastRound) > busyPause {
			defer f.posting.Unlock()
			f.round(action)
			return
		}
		f.posting.Unlock()
	}
	f.options.Locked(func() {
		f.Settle()
		action()
	})
}

// round processes finished packets, runs request unless it is nil, and posts the packets that are due. The caller must
// hold f.posting.
func (f *Feeder) round(request func()) {
	var due Round
	f.options.Locked(func() {
		f.collecting = true
		f.Settle()
		if request != nil {
			request()
		}
		f.collecting = false
		if request != nil && len(f.due) > maxInlineFeeds {
			f.Wake()
			return
		}
		due = f.Collect()
	})
	due.inline = request != nil
	f.options.Send(due)
	f.lastRound = time.Now()
}

// Send posts and writes the packets of a round, without the lock.
func (f *Feeder) Send(r Round) {
	for i, p := range r.Session {
		p.feed.source.Post(p, r.inline || i < len(r.Session)-1)
	}
	if len(r.Socket) > 0 {
		f.options.Hub.Send(r.Socket)
	}
}

// Collect takes one packet from each feed that is due, so that they take turns.
func (f *Feeder) Collect() (r Round) {
	due := f.due
	f.due = nil
	r.Socket = make([]fanout.Packet, 0, len(due))
	for _, feed := range due {
		feed.scheduled = false
		hasMemory := r.take(feed)
		if !hasMemory {
			f.awaitMemory(feed)
		}
	}
	return r
}

// take adds a feed's repeats and its next packet. It reports false if memory is short.
func (r *Round) take(f *Feed) (hasMemory bool) {
	if f.paused || f.closed && f.notice == nil {
		return true
	}
	r.Session, hasMemory = f.socket.takeRepeats(r.Session)
	if !hasMemory {
		return false
	}
	if f.closed {
		r.Session = append(r.Session, f.last())
		return true
	}
	p, hasMemory := f.next()
	if p == nil {
		return hasMemory
	}
	if p.Path == OverSocket {
		r.Socket = append(r.Socket, f.socket.outgoing(p))
	} else {
		r.Session = append(r.Session, p)
	}
	if f.waiting() {
		f.Schedule()
	}
	return true
}

func (f *Feeder) awaitMemory(feed *Feed) {
	feed.scheduled = true
	f.starved = append(f.starved, feed)
	if len(f.starved) > 1 {
		return
	}
	f.after(memoryRetry, func() {
		for _, feed := range f.starved {
			f.schedule(feed)
		}
		f.starved = nil
	})
}

// watch has a path reviewed for as long as it has packets in flight.
func (f *Feeder) watch(s *socketPath) {
	s.watched = true
	f.watched = append(f.watched, s)
	if len(f.watched) == 1 {
		f.after(reviewInterval, f.review)
	}
}

func (f *Feeder) review() {
	watched := f.watched
	f.watched = nil
	for _, s := range watched {
		s.watched = false
		if s.active() {
			s.review()
			f.watch(s)
		}
	}
}

// finish queues the outcome of a packet. It runs on the runtime's loop.
func (f *Feeder) finish(p *Packet) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished = append(f.finished, p)
	if p.err != nil || !p.Lazy {
		f.Wake()
	} else if len(f.finished) == 1 {
		f.settleTimer.Reset(settleDelay)
	}
}

// notice records that a path has a new report or refusal. It runs on a socket's reader, or on the mesh.
func (f *Feeder) notice(s *socketPath, prompt bool) {
	listed := s.noticed.Swap(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !listed {
		f.noticed = append(f.noticed, s)
	}
	if prompt {
		f.Wake()
	} else if !listed && len(f.noticed) == 1 {
		f.settleTimer.Reset(settleDelay)
	}
}

// Later has the next round run a task. It is for callers that must not wait for the service's lock.
func (f *Feeder) Later(task func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tasks = append(f.tasks, task)
	f.Wake()
}

// Settle processes the outcomes, reports and tasks that have been queued.
func (f *Feeder) Settle() {
	f.mu.Lock()
	finished := f.finished
	f.finished = nil
	noticed := f.noticed
	f.noticed = nil
	tasks := f.tasks
	f.tasks = nil
	f.settleTimer.Stop()
	f.mu.Unlock()
	for _, p := range finished {
		p.feed.source.Finished(p, p.err)
		if p.err == nil && !p.feed.closed {
			p.feed.arrived(p, false)
		}
	}
	for _, s := range noticed {
		s.settle()
	}
	for _, task := range tasks {
		task()
	}
}
