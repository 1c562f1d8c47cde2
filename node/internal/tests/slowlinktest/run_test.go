package slowlinktest

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

const (
	callDeadline = time.Hour        // of the application's calls; it never strikes
	aftermath    = 10 * time.Second // after the last message, for late removals and duplicates
)

// traffic counts the bytes on a client's link.
type traffic struct{ up, down int64 }

func (t traffic) sum() int64 { return t.up + t.down }

// An outcome is what one run of a story showed.
type outcome struct {
	broken   map[rule]string
	took     time.Duration // from the first connection to the end
	wire     []traffic     // by client
	inFlight int64         // bytes that had crossed the link unacknowledged when the story broke its socket

	probes, lateProbes int64
	lateness           float64 // the longest wait of a probe, as a multiple of allowedWait
}

// A run plays a story against a whole node, in virtual time.
type run struct {
	t     *testing.T
	story story
	ctx   context.Context
	node  *bubble.Node
	judge *judge

	probes, lateProbes atomic.Int64 // those that have arrived, and those that waited longer than allowedWait

	clients   []*client
	calls     sync.WaitGroup
	probesDue atomic.Int64 // probes that were sent and have not arrived
	inFlight  atomic.Int64
	wireAt    sync.Map                  // the traffic of each client, by the time at which probes were sent
	sentAt    atomic.Pointer[time.Time] // of the latest message of a flow
}

// play runs a story. The clients stay connected for at least the given time.
func play(t *testing.T, s story, atLeast time.Duration) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), callDeadline)
		defer cancel()
		start := time.Now()
		r := &run{t: t, story: s, ctx: ctx, node: bubble.Start(t, server.Config{}), judge: newJudge(s)}
		if r.setUp() {
			if *timeline > 0 && atLeast == 0 {
				go r.printTimeline(t)
			}
			r.perform()
			r.checkDuplicates()
		}
		time.Sleep(time.Until(start.Add(atLeast)))
		o = outcome{broken: r.judge.verdict(), took: time.Since(start), inFlight: r.inFlight.Load()}
		o.probes, o.lateProbes = r.probes.Load(), r.lateProbes.Load()
		o.lateness = r.judge.worstLateness()
		for _, c := range r.clients {
			o.wire = append(o.wire, c.wireBytes())
			c.router.Up.SetShape(testbed.Shape{})
			c.router.Down.SetShape(testbed.Shape{})
		}
	})
	return o
}

// setUp brings the clients to the start of the story, and reports whether all calls succeeded.
func (r *run) setUp() bool {
	for i := range r.story.clients {
		r.clients = append(r.clients, r.connect(i))
	}
	warmProbes := func(c *client) { c.sendProbes(true) }
	order := []func(*client){(*client).joinRooms, (*client).awaitMembers, (*client).subscribe, warmProbes}
	for _, step := range order {
		var steps sync.WaitGroup
		for _, c := range r.clients {
			steps.Go(func() { step(c) })
		}
		steps.Wait()
		if r.judge.hasBroken(ruleDelivery) {
			return false
		}
	}
	time.Sleep(r.story.warmUp)
	for _, c := range r.clients {
		if r.story.warmUp > 0 {
			c.endWarmUp()
		}
		c.shapeLink(max(r.story.drop.factor, 1))
	}
	r.expectQueue(0)
	return true
}

// perform plays the flows, the probes and the reconnect, and waits for their end.
func (r *run) perform() {
	r.judge.begin()
	for i, f := range r.story.flows {
		r.after(f.at, func() { r.send(i, f) })
	}
	for _, at := range r.story.probes {
		for _, c := range r.clients {
			r.after(at, func() { c.sendProbes(false) })
		}
	}
	if r.story.reconnect != nil {
		r.calls.Go(r.breakSocket)
	}
	if r.story.drop.factor > 0 {
		r.after(r.story.drop.at, r.dropRates)
	}
	returned := make(chan struct{})
	go func() {
		r.calls.Wait()
		close(returned)
	}()
	// The limit only ends a story that is stuck. It leaves time for copies, idle traffic and one job in each round trip.
	limit, cancel := context.WithTimeout(r.ctx, r.story.lastStart()+10*time.Minute+6*r.story.transferTime())
	defer cancel()
	select {
	case <-r.judge.complete:
	case <-limit.Done():
		return
	}
	select {
	case <-returned:
	case <-limit.Done():
		r.judge.report(ruleDelivery, "all messages have arrived, but a call has not returned")
	}
	time.Sleep(aftermath)
	if due := r.probesDue.Load(); due != 0 {
		r.judge.report(ruleDelivery, "%d more probes were sent than have arrived", due)
	}
}

// checkDuplicates counts from the first connection, so it includes the set-up.
func (r *run) checkDuplicates() {
	if r.story.reconnect != nil {
		return
	}
	for _, c := range r.clients {
		resent, repeated := duplicates(r.ctx, c.Runtime)
		if resent+repeated > 0 {
			r.judge.report(ruleOnce, "client %d sent %d chunks again, and got %d twice", c.index, resent, repeated)
		}
	}
}

func (r *run) after(wait time.Duration, call func()) {
	r.calls.Go(func() {
		if r.sleep(wait) {
			call()
		}
	})
}

// sleep reports whether the run is still going after the wait.
func (r *run) sleep(wait time.Duration) bool {
	select {
	case <-time.After(wait):
		return true
	case <-r.ctx.Done():
		return false
	}
}

// breakSocket cuts a client's socket. The bytes in flight are those whose acknowledgement, a small message, may still
// be waiting.
func (r *run) breakSocket() {
	at := r.story.reconnect.at
	c := r.clients[r.story.reconnect.client]
	var roundTrips time.Duration
	for _, p := range r.story.clients {
		roundTrips += p.roundTrip()
	}
	unacknowledged := min(at, allowedWait(roundTrips))
	r.sleep(at - unacknowledged)
	before := c.wireBytes().sum()
	r.sleep(unacknowledged)
	r.inFlight.Store(c.wireBytes().sum() - before + firstQueue) // which may still wait in a buffer
	c.cut()
	r.expectQueue(0)
}

func (r *run) dropRates() {
	for _, c := range r.clients {
		c.shapeLink(1)
	}
	r.expectQueue(r.story.drop.factor)
}

func flowName(index int) string { return fmt.Sprint("flow", index) }

// send sends a flow's messages in order. It waits only where the order depends on that.
func (r *run) send(index int, f flow) {
	c := r.clients[f.from]
	to := r.clients[f.to].Address()
	check := func(err error) { r.judge.succeeded(err, "client %d sends flow %d", f.from, index) }
	for i, size := range f.sizes {
		message := newMessage(index, i, size)
		r.sentAt.Store(new(time.Now()))
		if stall := r.story.stalled[i]; index == 0 && stall > 0 {
			r.clients[0].router.Down.Stall(stall)
		}
		switch f.kind {
		case broadcasts:
			check(c.rooms[f.room].Broadcast(r.ctx, message))
		case queueJobs:
			check(c.Queue(flowName(index)).Send(r.ctx, message))
		case streamed:
			_, err := c.SendStream(r.ctx, to, bytes.NewReader(message), host.StreamOptions{})
			check(err)
		case logEntries:
			r.calls.Go(func() { check(c.logs[f.room].Append(r.ctx, message)) })
			r.sleep(time.Microsecond) // virtual time moves only when Append has queued the entry
		case laneSends:
			sent := c.Post(host.Draft{To: to, Lane: flowName(index), Value: message, Deadline: callDeadline})
			r.calls.Go(func() {
				_, err := sent.Wait(r.ctx)
				check(err)
			})
		}
		if f.pause > 0 {
			r.sleep(f.pause)
		}
	}
}
