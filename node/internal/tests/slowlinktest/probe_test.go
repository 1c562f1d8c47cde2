package slowlinktest

import (
	"encoding/json"
	"time"

	"github.com/hyroute/hyroute/host"
)

// probeBytes is about what a probe takes on the wire.
const probeBytes = 300

// A probe is a small message that has a room or a lane to itself, so it waits only behind other traffic.
type probe struct {
	Rule   rule
	From   int
	Sent   time.Time
	Warmup bool // it opens sessions, so its time does not count
}

// allowedWait is how long a small message may wait behind other traffic.
func allowedWait(roundTrip time.Duration) time.Duration { return 2*time.Second + 2*roundTrip }

// Senders must measure a link before they can fit it, so a probe can wait longer while several of them begin or adapt.
// At most maxLateShare of all probes may do that, and none may wait more than maxLateness times allowedWait.
const (
	maxLateShare = 0.004
	maxLateness  = 6
)

// allowedLateness doubles maxLateness for a link that was measured while it was unlimited. The senders' first flights
// then also wait at the node, where no lane passes another.
func (c *client) allowedLateness() time.Duration {
	if c.measuredFast {
		return 2 * maxLateness
	}
	return maxLateness
}

// firstQueue bounds the bytes that a sender has sent before a slow link has shown itself.
const firstQueue = 64 << 10

// expectQueue notes that the senders must measure the links anew. If those were faster by a factor, what they moved in
// 3.5 round trips and 200 ms may be in flight too.
func (r *run) expectQueue(factor int) {
	senders := int64(len(r.clients)) // the node, and the other clients
	for _, c := range r.clients {
		seconds := float64(factor) * (c.roundTrip()*7/2 + 200*time.Millisecond).Seconds()
		wire := c.wireBytes()
		c.mu.Lock()
		c.drained.up = max(c.drained.up, wire.up) + firstQueue + int64(seconds*float64(c.up.Rate))
		c.drained.down = max(c.drained.down, wire.down) + senders*firstQueue + int64(seconds*float64(c.down.Rate))
		c.mu.Unlock()
	}
}

// firstQueueWait returns for how long the link has moved its first queue, since it had carried these bytes. Both
// directions count, because one has the echoes of the other.
func (c *client) firstQueueWait(before traffic) time.Duration {
	now := c.wireBytes()
	c.mu.Lock()
	defer c.mu.Unlock()
	up := c.up.Duration(int(max(min(now.up, c.drained.up)-before.up, 0)))
	down := c.down.Duration(int(max(min(now.down, c.drained.down)-before.down, 0)))
	return up + down
}

// sendProbes sends a probe of each kind, and waits until the node and the next client have them.
func (c *client) sendProbes(warmup bool) {
	r := c.run
	now := time.Now()
	newProbe := func(kind rule) probe { return probe{Rule: kind, From: c.index, Sent: now, Warmup: warmup} }
	var wire []traffic
	for _, other := range r.clients {
		wire = append(wire, other.wireBytes())
	}
	r.wireAt.Store(now.UnixNano(), wire)
	r.probesDue.Add(int64(len(r.clients))) // one on the lane, and one for each other member
	next := r.clients[(c.index+1)%len(r.clients)]
	sent := c.Post(host.Draft{To: next.Address(), Lane: "probes", Value: newProbe(ruleLaneWait), Deadline: callDeadline})
	err := c.quiet.Broadcast(r.ctx, newProbe(ruleRoomWait))
	r.judge.succeeded(err, "client %d broadcasts a probe", c.index)
	c.probeNode(newProbe(ruleNodeWait))
	_, err = sent.Wait(r.ctx)
	r.judge.succeeded(err, "client %d sends a probe", c.index)
}

// probeNode times a request to the node. A state waits for the answer to the previous one, so they must not overlap.
func (c *client) probeNode(p probe) {
	if !c.probing.CompareAndSwap(false, true) {
		return
	}
	defer c.probing.Store(false)
	err := c.quiet.SetState(c.run.ctx, p.Sent.UnixMilli())
	if c.run.judge.succeeded(err, "client %d sets its state", c.index) {
		c.checkWait(p, c.roundTrip())
	}
}

func (c *client) onProbe(message []byte) {
	var p probe
	err := json.Unmarshal(message, &p)
	if !c.run.judge.succeeded(err, "client %d reads a probe", c.index) {
		return
	}
	c.run.probesDue.Add(-1)
	sender := c.run.clients[p.From]
	c.checkWait(p, sender.roundTrip()+c.roundTrip())
}

// checkWait judges a probe that has arrived at c, by a path with this round trip.
func (c *client) checkWait(p probe, roundTrip time.Duration) {
	if p.Warmup {
		return
	}
	sender := c.run.clients[p.From]
	start := p.Sent
	for _, end := range []*client{sender, c} {
		// A reconnect is no other traffic. It is over when the node's answer to the new socket has come.
		if back := end.connectedSince(); back.After(start) {
			start = back
		}
	}
	unloaded := sender.up.Delay + sender.up.Duration(probeBytes) + c.down.Delay + c.down.Duration(probeBytes)
	wire, _ := c.run.wireAt.Load(p.Sent.UnixNano())
	waited := time.Since(start) - unloaded - c.firstQueueWait(wire.([]traffic)[c.index])
	if sender != c {
		waited -= sender.firstQueueWait(wire.([]traffic)[p.From])
	}
	limit := allowedWait(roundTrip)
	c.run.probes.Add(1)
	c.run.judge.noteLateness(float64(waited) / float64(limit))
	if waited > limit {
		c.run.lateProbes.Add(1)
		c.run.t.Logf("%s from client %d to %d: %.1f times the limit, sent at %v",
			p.Rule, p.From, c.index, float64(waited)/float64(limit), p.Sent.Sub(c.run.judge.start))
	}
	if waited > c.allowedLateness()*limit {
		c.run.judge.report(p.Rule, "a probe from client %d to client %d waited %v, want at most %d times %v",
			p.From, c.index, waited.Round(time.Millisecond), c.allowedLateness(), limit)
	}
}
