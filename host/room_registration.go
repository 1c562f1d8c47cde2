package host

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	roomSyncInterval   = 3 * time.Second
	roomRetryDelay     = 250 * time.Millisecond
	roomRequestTimeout = 10 * time.Second
)

// A roomRegistration keeps a member and its state known to the node: it joins, polls, and joins again if the node
// has forgotten the member.
type roomRegistration struct {
	m            *membership
	stop         context.CancelFunc
	stopped      chan struct{}
	stateChanged chan struct{}
	awaySince    atomic.Pointer[time.Time] // nil while the node knows the member

	version, saved int // of the member's state; guarded by membership.mu
}

func startRegistration(m *membership) *roomRegistration {
	ctx, stop := context.WithCancel(m.alive)
	g := &roomRegistration{m: m, stop: stop, stopped: make(chan struct{}), stateChanged: make(chan struct{}, 1)}
	go g.run(ctx)
	return g
}

func (g *roomRegistration) run(ctx context.Context) {
	defer close(g.stopped)
	events := g.m.runtime.watchers.add()
	defer g.m.runtime.watchers.remove(events)
	for wasMember := false; ctx.Err() == nil; {
		switch failed := g.join(ctx); {
		case ctx.Err() != nil:
		case failed == nil:
			wasMember = true
			g.poll(ctx, events)
		case nodeIsAway(failed):
			sleep(ctx, roomRetryDelay)
		case wasMember && !g.isFinal(failed): // it also waits for limits, its name and its login
			sleep(ctx, 4*roomRetryDelay)
		default:
			g.m.end(failed)
		}
	}
}

// isFinal reports whether trying again cannot bring a member back.
func (g *roomRegistration) isFinal(failed *Error) bool {
	if failed.Code == Unauthorized {
		return g.m.runtime.options.TokenFunc == nil
	}
	return failed.Code == Superseded || failed.Reason == "forbidden"
}

func nodeIsAway(failed *Error) bool {
	switch failed.Code {
	case NoSuchRuntime, NoMessageNode, NoAnswer, Expired, SessionReset:
		return true
	}
	return failed.Reason == roomwire.NotMember || failed.Reason == "unavailable"
}

func (g *roomRegistration) join(ctx context.Context) *Error {
	m, r := g.m, g.m.runtime
	q := roomwire.Request{Do: roomwire.Join, Room: m.name, Run: r.rooms.run, Address: r.Address()}
	if q.Address != roomwire.DefaultAddress(r.URL()) {
		answer, failed := m.answerTo(ctx, g.post(q.Address, roomwire.Request{Do: roomwire.Prove, ID: m.endpoint.Address()}))
		if failed != nil {
			return failed
		}
		q.Proof = answer.Proof
	}
	if since := g.awaySince.Load(); since != nil {
		q.Away = time.Since(*since).Milliseconds()
	}
	m.mu.Lock()
	q.Number, q.Epoch, q.Digest = m.state.Previous()
	m.mu.Unlock()
	return g.postWithState(q)(ctx)
}

// poll returns when the node has forgotten the member. Its requests may overlap: one that a dying node took must not
// delay the next.
func (g *roomRegistration) poll(ctx context.Context, events <-chan Event) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g.awaySince.Store(nil)
	results, timer := make(chan *Error), time.NewTimer(roomSyncInterval)
	for stateChanged := g.stateChanged; ; {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			if !open {
				return
			}
			if g.observe(e) {
				timer.Reset(0)
			}
		case <-stateChanged:
			stateChanged = nil // changes that come before the answer share the next request
			timer.Reset(0)
		case <-timer.C:
			timer.Reset(roomSyncInterval)
			wait := g.postWithState(roomwire.Request{Do: roomwire.Sync})
			go func() {
				select {
				case results <- wait(ctx):
				case <-ctx.Done():
				}
			}()
		case failed := <-results:
			g.setAway(failed != nil && failed.Reason != "rate-limit")
			switch {
			case failed == nil:
				stateChanged = g.stateChanged
			case failed.Reason == roomwire.NotMember:
				return
			case g.isFinal(failed):
				g.m.end(failed)
			default:
				timer.Reset(roomRetryDelay)
			}
		}
	}
}

// observe reports whether an event may mean that the service restarted. On a cluster it can do so while the
// connection stays up.
func (g *roomRegistration) observe(event Event) bool {
	switch e := event.(type) {
	case NodeChanged:
		g.setAway(g.awaySince.Load() != nil || !g.nodeIsOpen())
		return e.Status == "live"
	case PresenceChanged, Reset:
		return true
	}
	return false
}

func (g *roomRegistration) nodeIsOpen() bool { return g.m.runtime.links.get(g.m.runtime.Domain()).open }

func (g *roomRegistration) setAway(away bool) {
	if away {
		g.awaySince.CompareAndSwap(nil, new(time.Now()))
	} else {
		g.awaySince.Store(nil)
	}
}

func (g *roomRegistration) setState(ctx context.Context, state json.RawMessage) error {
	var version int
	g.m.update(func() {
		g.version++
		version, g.m.state.Roster.Self.State = g.version, state
	})
	putToken(g.stateChanged)
	return g.m.await(ctx, func() bool { return g.saved >= version })
}

// leave tells the node, if it can be reached. lost says that some messages could not be sent.
func (g *roomRegistration) leave(ctx context.Context, lost bool) {
	g.stop()
	<-g.stopped
	if g.nodeIsOpen() {
		select {
		case <-g.post(g.m.endpoint.Address(), roomwire.Request{Do: roomwire.Leave, Lost: lost}).Done():
		case <-ctx.Done():
		}
	}
}

// postWithState posts a request, with the member's state if the node may lack it.
func (g *roomRegistration) postWithState(q roomwire.Request) (wait func(context.Context) *Error) {
	m := g.m
	m.mu.Lock()
	version := g.version
	if q.Do == roomwire.Join || g.saved < version {
		q.State = m.state.Roster.Self.State
	}
	m.mu.Unlock()
	sent := g.post(m.endpoint.Address(), q)
	return func(ctx context.Context) *Error {
		_, failed := m.answerTo(ctx, sent)
		if failed == nil {
			m.update(func() { g.saved = max(g.saved, version) })
		}
		return failed
	}
}

func (g *roomRegistration) post(from string, q roomwire.Request) *Sent {
	text, err := roomwire.Marshal(q)
	if err != nil {
		return failed(err)
	}
	return g.m.runtime.PostRequest(Draft{
		From: from, To: g.m.service, Value: text, RelayOnly: true,
		Deadline: roomRequestTimeout, AnswerWithin: roomRequestTimeout,
	})
}
