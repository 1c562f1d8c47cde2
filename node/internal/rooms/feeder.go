package rooms

import (
	"context"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	feedTimeout = time.Minute            // a member that takes longer to acknowledge a packet is lost
	reportDelay = 250 * time.Millisecond // how long a progress report waits for a packet to carry it
	settleDelay = 100 * time.Millisecond // how long the acknowledgement of a lazy packet waits for a round
	busyPause   = time.Millisecond       // requests this soon after a round are batched into the next round
	memoryRetry = 20 * time.Millisecond
)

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

	mu          sync.Mutex // guards the following; separate, because the runtime's loop must not wait for Service.mu
	finished    []*packet
	settleTimer *time.Timer
}

func newFeeder(s *Service, runtime *host.Runtime, from address.Address) *feeder {
	f := &feeder{service: s, runtime: runtime, from: from, wake: make(chan struct{}, 1)}
	f.settleTimer = time.AfterFunc(settleDelay, func() { putToken(f.wake) })
	return f
}

func (f *feeder) schedule(m *member) {
	f.due = append(f.due, m)
	if len(f.due) == 1 && !f.collecting {
		putToken(f.wake)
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
	var packets []*packet
	f.service.locked(func() {
		f.collecting = true
		f.settle()
		if request != nil {
			request()
		}
		f.collecting = false
		packets = f.collect()
	})
	for i, p := range packets {
		f.post(p, request != nil || i < len(packets)-1)
	}
	f.lastRound = time.Now()
}

// collect takes one packet from each feed that is due, so that members take turns.
func (f *feeder) collect() (packets []*packet) {
	due := f.due
	f.due = nil
	for _, m := range due {
		if m.feed.lag() > roomwire.MaxBacklog {
			f.service.remove(m, roomwire.ReasonSlow)
		}
		if m.feed.notice != nil {
			packets = append(packets, m.feed.last())
		}
		if m.removed {
			continue
		}
		switch p, err := m.feed.next(); {
		case err != nil:
			f.service.after(memoryRetry, func() { f.schedule(m) })
		case p != nil:
			packets = append(packets, p)
			m.feed.scheduled = m.feed.waiting()
			if m.feed.scheduled {
				f.schedule(m)
			}
		default:
			m.feed.scheduled = false
		}
	}
	return packets
}

func (f *feeder) post(p *packet, more bool) {
	m := p.member
	post := f.runtime.Post
	data := p.data
	p.data = nil
	if p.confirm { // the runtime makes a copy
		post = f.runtime.PostRequest
	}
	done := func(err error) { f.finish(p, err) }
	post(host.Draft{
		To: m.id, Deadline: feedTimeout, AnswerWithin: feedTimeout,
		Value: delivery.Options{Value: data, Lazy: p.lazy, More: more, From: f.from, To: m.endpoint, Done: done},
	})
}

// finish records the outcome of a packet for the next round. It runs on the runtime's loop.
func (f *feeder) finish(p *packet, err error) {
	f.service.options.Budget.Release(budget.Buffers, p.charged)
	f.mu.Lock()
	defer f.mu.Unlock()
	p.failed = err != nil
	f.finished = append(f.finished, p)
	if p.failed || !p.lazy {
		putToken(f.wake)
	} else if len(f.finished) == 1 {
		f.settleTimer.Reset(settleDelay)
	}
}

// settle processes the outcomes that finish has recorded. The caller must hold Service.mu.
func (f *feeder) settle() {
	f.mu.Lock()
	finished := f.finished
	f.finished = nil
	f.settleTimer.Stop()
	f.mu.Unlock()
	for _, p := range finished {
		if m := p.member; p.failed {
			f.service.remove(m, roomwire.ReasonLost)
		} else if !m.removed {
			f.deliveries += m.feed.acknowledged(p)
		}
	}
}
