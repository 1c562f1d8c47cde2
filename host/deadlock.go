package host

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
)

// These values are shared with the JavaScript client.
const (
	probeAfter    = 250 * time.Millisecond
	probeInterval = 500 * time.Millisecond
	probeDeadline = 2 * time.Second
	breakAfter    = time.Second     // how long a call blocks before a cycle may fail it
	cycleMemory   = 2 * time.Second // a timeout this soon after a cycle was seen is reported as a deadlock
	probeCode     = 100
	probeTTL      = 64
	maxProbePath  = 32
	maxProbeSize  = 64 << 10
	maxFollowed   = 16 // limits the tracked calls per handled message, and the probes per call and interval
)

// deadlocks finds listeners that wait for each other, by edge chasing: a probe follows each blocked call to the
// listener it waits for, and from there along that listener's calls. A probe that returns has found a cycle. The loop
// owns the detector.
type deadlocks struct {
	calls map[*Message][]*call // by the message being handled
}

// A probe is the message that searches for a cycle. It travels as a response with ID 0, which bypasses waiting
// messages.
type probe struct {
	Version int    `json:"probe"`
	Request uint64 `json:"request"` // the ID of the followed request; 0 for a send
	TTL     int    `json:"ttl"`
	Path    []hop  `json:"path"`
}

// A hop is one blocked call on the path of a probe.
type hop struct {
	At     string `json:"at"` // the waiting listener
	Call   string `json:"call"`
	Send   bool   `json:"send,omitempty"`   // the call is a send, not a request
	Sure   bool   `json:"sure,omitempty"`   // the listener is certainly blocked on the next hop
	Queued bool   `json:"queued,omitempty"` // the call's message has not reached its listener yet
}

// cost ranks the calls of a cycle by the harm of breaking the cycle at that call. The cheapest call is the victim.
func (h hop) cost() int {
	switch {
	case h.Send && h.Sure:
		return 0
	case h.Send:
		return 1
	case h.Queued:
		return 2
	}
	return 3
}

// A cycle is a wait cycle that a request was seen in.
type cycle struct {
	to   string
	hops []hop
	at   time.Time
}

func (c *cycle) asError(timeout error) *Error {
	var b strings.Builder
	for _, h := range c.hops {
		b.WriteString(h.At + " -> ")
	}
	cause := errors.New(b.String() + c.hops[0].At)
	if timeout != nil {
		cause = fmt.Errorf("%w: %w", cause, timeout)
	}
	return &Error{Code: Deadlock, To: c.to, Maybe: true, Err: cause}
}

// watch records a blocked call. Every cycle has a listener with a backlog, so only such listeners start probes.
func (d *deadlocks) watch(l *loop, c *call, backlog bool) {
	if c.token == "" {
		if c.posted.event.Response || isService(c.posted.event.To) || len(d.calls[c.handling]) == maxFollowed {
			return
		}
		if d.calls == nil {
			d.calls = map[*Message][]*call{}
		}
		c.token = rand.Text()
		d.calls[c.handling] = append(d.calls[c.handling], c)
	}
	if time.Since(c.since) >= probeAfter && time.Since(c.probed) >= probeInterval {
		c.probed = time.Now()
		c.forwards = 0
		if backlog {
			d.forward(l, c, nil, probeTTL)
		}
	}
}

// isService reports whether an address belongs to a node's services. They wait for no listener, so a late answer means
// only that the node is busy, and probes would add to its load.
func isService(to address.Address) bool {
	return !to.Entity().IsRuntime() && to.Entity().ID() == "destinations"
}

func (d *deadlocks) forget(c *call) {
	if rest := slices.DeleteFunc(d.calls[c.handling], func(other *call) bool { return other == c }); len(rest) > 0 {
		d.calls[c.handling] = rest
	} else {
		delete(d.calls, c.handling)
	}
}

// forward adds c to the path, and sends the probe behind the message of c.
func (d *deadlocks) forward(l *loop, c *call, path []hop, ttl int) {
	c.forwards++
	if c.forwards > maxFollowed || ttl == 0 || len(path) == maxProbePath {
		return
	}
	request := c.posted.request
	path = append(slices.Clip(path), hop{At: c.handling.To, Call: c.token, Send: request == 0, Sure: c.sure})
	value := probe{Version: 1, Request: request, TTL: ttl, Path: path}
	l.runtime.follow(c.posted, Draft{Value: value, Deadline: probeDeadline})
}

// follow sends a probe behind a message, along the same route and lane. The receiver acknowledges it without waiting
// for a listener.
func (r *Runtime) follow(followed *posted, probe Draft) {
	e := &followed.event
	probe.From, probe.To = e.From.String(), e.To.String()
	probe.Lane, probe.RelayOnly = e.Lane, e.Wish == engine.WishNever
	r.post(probe, func(content *message.Content, p *posted) {
		content.Type = message.Response
		content.Response = true
		content.Code = probeCode
		p.event.Response = true
		p.event.Automatic = true
	})
}

func isProbe(c *message.Content) bool { return c.Response && c.ID == 0 && c.Code == probeCode }

// received handles a probe for the endpoint with mailbox mb. It follows the calls of the listeners that block the
// probed message.
func (d *deadlocks) received(l *loop, mb *mailbox, m *Message) {
	var p probe
	if len(d.calls) == 0 || len(m.Bytes()) > maxProbeSize || m.JSON(&p) != nil {
		return
	}
	if p.Version != 1 || p.TTL <= 0 || p.TTL > probeTTL || len(p.Path) == 0 || len(p.Path) > maxProbePath {
		return
	}
	blockage := mb.blockageOf(m.From, p.Request)
	last := &p.Path[len(p.Path)-1]
	last.Queued = blockage.queued
	last.Sure = last.Sure && blockage.sure
	for _, handling := range blockage.by {
		for _, c := range d.calls[handling] {
			switch i := slices.IndexFunc(p.Path, func(h hop) bool { return h.Call == c.token }); {
			case !c.blocked():
			case i < 0:
				d.forward(l, c, p.Path, p.TTL-1)
			default:
				d.resolve(l, c, p.Path[i:], p.TTL-1)
			}
		}
	}
}

// resolve handles a cycle that starts at c. All members of the cycle choose the same victim, so only one call is
// broken. A send is released early, and a request fails with Deadlock.
func (d *deadlocks) resolve(l *loop, c *call, hops []hop, ttl int) {
	found := &cycle{to: c.posted.event.To.String(), hops: hops, at: time.Now()}
	if c.posted.request != 0 {
		c.cycle.Store(found)
	}
	victim := slices.MinFunc(hops, func(a, b hop) int { return cmp.Or(a.cost()-b.cost(), cmp.Compare(a.Call, b.Call)) })
	old := time.Since(c.since) >= breakAfter
	switch {
	case victim.Call != c.token:
		d.forward(l, c, hops[1:], ttl)
	case c.posted.request == 0:
		if victim.Sure || old {
			l.stalls.release(l, c)
			c.posted.stall.inCycle = true
		}
	case old && !slices.ContainsFunc(hops, func(h hop) bool { return !h.Sure }):
		l.outbox.abandon(c.posted, found.asError(nil))
	}
}
