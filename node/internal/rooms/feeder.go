package rooms

import (
	"context"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	feedTimeout = time.Minute            // a member whose session moves nothing for so long is lost
	reportDelay = 250 * time.Millisecond // how long a progress report waits for a packet to carry it
	settleDelay = 100 * time.Millisecond // how long the acknowledgement of a lazy packet waits for a round
	busyPause   = time.Millisecond       // requests this soon after a round are batched into the next round
	memoryRetry = 20 * time.Millisecond
)

// maxInlineFeeds is the most packets that a request's goroutine sends itself. More would delay the next request.
const maxInlineFeeds = 32

// outgoing holds the packets of one round, by path.
type outgoing struct {
	session []*packet
	socket  []fanout.Packet
}

// A feeder sends the packets of all feeds, in rounds. It posts them in order, and without the service's lock.
type feeder struct {
	service *Service
	runtime *host.Runtime
	from    address.Address
	wake    chan struct{}

	posting   sync.Mutex // held for a whole round; taken before Service.mu
	lastRound time.Time

	// Service.mu guards these fields.
	due        []*member
	collecting bool      // the current round will collect newly due feeds, so no wake-up is needed
	unreported []*member // members whose progress report waits for reportDelay
	deliveries uint64
	// bulkPackets counts the unfinished packets on the bulk lane by member ID. They can outlast their membership.
	bulkPackets map[string]int

	mu          sync.Mutex // guards the following; separate, because the runtime's loop must not wait for Service.mu
	finished    []*packet
	noticed     []*socketPath // those with a new report or refusal
	connections []connectionChange
	settleTimer *time.Timer
}

func newFeeder(s *Service, runtime *host.Runtime, from address.Address) *feeder {
	f := &feeder{service: s, runtime: runtime, from: from, wake: make(chan struct{}, 1)}
	f.bulkPackets = map[string]int{}
	f.settleTimer = time.AfterFunc(settleDelay, func() { nonblocking.Signal(f.wake) })
	return f
}

func (f *feeder) schedule(m *member) {
	f.due = append(f.due, m)
	if len(f.due) == 1 && !f.collecting {
		nonblocking.Signal(f.wake)
	}
}

func (f *feeder) reportLater(m *member) {
	f.unreported = append(f.unreported, m)
	if len(f.unreported) == 1 {
		f.service.after(reportDelay, func() {
			for _, m := range f.unreported {
				m.feed.reportNow()
			}
			f.unreported = nil
		})
	}
}

func (f *feeder) run(ctx context.Context) {
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		f.posting.Lock()
		f.round(nil)
		f.posting.Unlock()
	}
}

// serve runs a request's action with Service.mu held. Unless the feeder is busy, serve also posts the resulting
// packets, which is cheaper than waking the feeder's goroutine. The packets are flushed with the caller's reply.
func (f *feeder) serve(action func()) {
	if f.posting.TryLock() {
		if time.Since(f.lastRound) > busyPause {
			defer f.posting.Unlock()
			f.round(action)
			return
		}
		f.posting.Unlock()
	}
	f.service.locked(func() {
		f.settle()
		action()
	})
}

// round processes finished packets, runs request unless it is nil, and posts the packets that are due. The caller must
// hold f.posting.
func (f *feeder) round(request func()) {
	var due outgoing
	f.service.locked(func() {
		f.collecting = true
		f.settle()
		if request != nil {
			request()
		}
		f.collecting = false
		if request != nil && len(f.due) > maxInlineFeeds {
			nonblocking.Signal(f.wake)
			return
		}
		due = f.collect()
	})
	for i, p := range due.session {
		f.post(p, request != nil || i < len(due.session)-1)
	}
	if len(due.socket) > 0 {
		f.service.options.Feeds.Send(due.socket)
	}
	f.lastRound = time.Now()
}

// collect takes one packet from each feed that is due, so that members take turns.
func (f *feeder) collect() (out outgoing) {
	due := f.due
	f.due = nil
	out.socket = make([]fanout.Packet, 0, len(due))
	for _, m := range due {
		if m.feed.lag() > roomwire.MaxBacklog {
			f.service.evict(m, roomwire.ReasonSlow)
		}
		err := out.take(&m.feed)
		if err != nil {
			m.feed.scheduled = true
			f.service.after(memoryRetry, func() { f.schedule(m) })
		}
	}
	for _, p := range out.session {
		f.countBulk(p, 1)
	}
	return out
}

// countBulk adds a packet to bulkPackets if change is 1, and removes it if change is -1.
func (f *feeder) countBulk(p *packet, change int) {
	if p.path != overBulkLane {
		return
	}
	id := p.member.id
	f.bulkPackets[id] += change
	if f.bulkPackets[id] == 0 {
		delete(f.bulkPackets, id)
	}
}

// take adds a feed's repeats and its next packet. An error means that the memory budget is exhausted.
func (out *outgoing) take(f *feed) (err error) {
	if f.member.removed && f.notice == nil {
		return nil
	}
	out.session, err = f.socket.takeRepeats(out.session)
	if err != nil {
		return err
	}
	if f.member.removed {
		out.session = append(out.session, f.last())
		return nil
	}
	f.scheduled = false
	p, err := f.next()
	if p == nil {
		return err
	}
	if p.path == overSocket {
		out.socket = append(out.socket, f.socket.outgoing(p))
	} else {
		out.session = append(out.session, p)
	}
	if f.waiting() {
		f.schedule()
	}
	return nil
}

func (f *feeder) post(p *packet, more bool) {
	m := p.member
	post := f.runtime.Post
	data := p.encode()
	p.records = nil
	if p.confirm { // the runtime makes a copy
		post = f.runtime.PostRequest
	}
	done := func(err error) { f.finish(p, err) }
	post(host.Draft{
		To: m.id, Lane: p.path.lane(), Deadline: feedTimeout, AnswerWithin: feedTimeout,
		Value: delivery.Options{
			Value: data, Lazy: p.lazy, Sliding: true, More: more, From: f.from, To: m.endpoint, Done: done,
		},
	})
}

// finish records the outcome of a packet for the next round. It runs on the runtime's loop.
func (f *feeder) finish(p *packet, err error) {
	f.service.options.Budget.Release(budget.Buffers, p.size)
	f.mu.Lock()
	defer f.mu.Unlock()
	p.failed = err != nil
	f.finished = append(f.finished, p)
	if p.failed || !p.lazy {
		nonblocking.Signal(f.wake)
	} else if len(f.finished) == 1 {
		f.settleTimer.Reset(settleDelay)
	}
}

// notice records that a path has a new report or refusal. It runs on a socket's reader, or on the mesh.
func (f *feeder) notice(s *socketPath, prompt bool) {
	listed := s.noticed.Swap(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !listed {
		f.noticed = append(f.noticed, s)
	}
	if prompt {
		nonblocking.Signal(f.wake)
	} else if !listed && len(f.noticed) == 1 {
		f.settleTimer.Reset(settleDelay)
	}
}

// noteConnection records that a socket has opened or ended. It runs under a lock of the node.
func (f *feeder) noteConnection(runtime address.Address, connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.connections = append(f.connections, connectionChange{runtime, connected})
	nonblocking.Signal(f.wake)
}

// settle processes what finish, notice and noteConnection have recorded. The caller must hold Service.mu.
func (f *feeder) settle() {
	f.mu.Lock()
	finished := f.finished
	f.finished = nil
	noticed := f.noticed
	f.noticed = nil
	connections := f.connections
	f.connections = nil
	f.settleTimer.Stop()
	f.mu.Unlock()
	for _, p := range finished {
		f.countBulk(p, -1)
		switch m := p.member; {
		case p.failed && m.feed.ended: // the member may lack its notice
			f.service.options.Recheck(m.runtime)
		case p.failed:
			f.service.evict(m, roomwire.ReasonLost)
		case !m.removed:
			f.deliveries += m.feed.acknowledged(p)
		}
	}
	for _, s := range noticed {
		f.deliveries += s.settle()
	}
	for _, change := range connections {
		f.service.connectionChanged(change)
	}
}
