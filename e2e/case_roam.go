//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const (
	busyGap = 3 * time.Second  // for an end that is sending or has a direct path
	idleGap = 20 * time.Second // for an idle receiver on the relay

	defaultDeadline = 30 * time.Second
)

// homeLine puts an end 40 ms from the node.
var homeLine = lan.Line{Delay: 40 * time.Millisecond}

func init() {
	m := matrix{name: "roam", atOnce: 10, short: []string{
		"native-wss-relay-sender", "nodejs-ws-relay-receiver", "chromium-wss-direct-sender", "firefox-ws-direct-receiver",
	}}
	// The slowest cells come first.
	for _, role := range []string{"receiver", "sender"} {
		for _, path := range []string{"relay", "direct"} {
			for _, scheme := range []string{"ws", "wss"} {
				for _, k := range []kind{program, chrome, nodeJS, fox} {
					if k == nodeJS && path == "direct" {
						continue // it has no RTCPeerConnection of its own
					}
					r := roaming{secure: scheme == "wss", path: path, sends: role == "sender"}
					name := fmt.Sprintf("%s-%s-%s-%s", k, scheme, path, role)
					m.cells = append(m.cells, cell{name, pair{k, program}, r.run})
				}
			}
		}
	}
	matrices = append(matrices, m)
}

// roaming is a cell of the roam case: a's network changes again and again, while b stays at home.
type roaming struct {
	secure bool
	path   string // that messages take while all is well
	sends  bool   // a is the sender

	*stage
	here, away *lan.Router // a's router, and the one that it moves to next
	flow       *flow
	recoveries []recovery
}

// networkEvent is something that kills a's socket to the node without a word.
type networkEvent struct {
	name   string
	happen func() error
	asleep time.Duration // a is stopped for this long, and the event happens meanwhile
}

// recovery is what followed an event, on the stage's clock.
type recovery struct {
	networkEvent
	begun, awake, over time.Duration
}

func (r roaming) run(ctx context.Context, st *stage) error {
	r.stage = st
	if err := r.setUp(ctx); err != nil {
		return err
	}
	events := []networkEvent{
		{name: "new-address", happen: r.move},
		{name: "new-public-address", happen: func() error { return r.here.Renumber() }},
		{name: "dropped-mapping", happen: func() error { return r.here.DropTCP() }},
		{name: "short-sleep", happen: r.move, asleep: 6 * time.Second},
		// Longer than the default deadline, and than the node waits for a silent client.
		{name: "long-sleep", happen: r.move, asleep: 45 * time.Second},
	}
	if st.settings.short {
		switch {
		case r.path == "direct": // the direct path takes a while to come back
			events = events[:1]
		case r.idle():
			events = events[2:3]
		default:
			events = events[:4]
		}
	}
	st.wants.forgetful = true // judgeFailures says which messages may fail
	st.checks = append(st.checks, r.judgeGaps, r.judgeFailures, r.judgeStatus)
	r.flow.start(ctx)
	err := r.flow.arrives(ctx, r.path, patience)
	for _, e := range events {
		if err != nil {
			break
		}
		if err = r.survive(ctx, e); err != nil {
			err = fmt.Errorf("%s: %w", e.name, err)
		}
	}
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	return errors.Join(err, r.flow.end(ctx))
}

func (r *roaming) idle() bool { return !r.sends && r.path == "relay" }

func (r *roaming) setUp(ctx context.Context) error {
	internet, err := lan.NewInternet(false)
	if err != nil {
		return err
	}
	var routers [3]*lan.Router
	for i := range routers {
		if routers[i], err = internet.Router(lan.Home, homeLine); err != nil {
			return err
		}
	}
	r.here, r.away = routers[0], routers[1]
	var arguments []string
	if r.path == "direct" { // without STUN, two home networks have only the relay
		arguments = append(arguments, "--stun")
	}
	if err := r.servePublicly(ctx, r.secure, arguments...); err != nil {
		return err
	}
	if err := r.join(ctx, r.here, routers[2]); err != nil {
		return err
	}
	from, to := r.b, r.a
	if r.sends {
		from, to = to, from
	}
	r.flow = r.newFlow(from, to, plan{Rate: 100})
	return nil
}

func (r *roaming) move() error {
	r.here, r.away = r.away, r.here
	return r.here.Adopt(r.places[0])
}

// survive causes an event, and waits until all is as it was before.
func (r *roaming) survive(ctx context.Context, e networkEvent) error {
	if r.idle() {
		// With no acknowledgement of its own under way, only the heartbeat can tell the receiver.
		if err := errors.Join(r.flow.stop(ctx), sleep.For(ctx, time.Second)); err != nil {
			return err
		}
	}
	rec := recovery{networkEvent: e, begun: r.since()}
	r.note("%s", e.name)
	if err := r.cause(e); err != nil {
		return err
	}
	if r.idle() {
		r.flow.start(ctx)
	}
	rec.awake = rec.begun
	if e.asleep > 0 {
		if err := errors.Join(sleep.For(ctx, e.asleep), syscall.Kill(-r.a.group(), syscall.SIGCONT)); err != nil {
			return err
		}
		rec.awake = r.since()
		r.note("a wakes")
	}
	err := poll(ctx, patience, "a to report that it lost the node and is back", func(context.Context) (bool, error) {
		_, back := r.statusAfter(rec.begun)
		return back > 0, nil
	})
	if err == nil {
		err = r.flow.arrives(ctx, r.path, 2*patience)
	}
	if err == nil {
		err = r.relayWorks(ctx)
	}
	rec.over = r.since()
	r.recoveries = append(r.recoveries, rec)
	return err
}

// cause stops a if the event is one of sleep, and changes the network.
func (r *roaming) cause(e networkEvent) error {
	if e.asleep > 0 {
		if err := syscall.Kill(-r.a.group(), syscall.SIGSTOP); err != nil {
			return err
		}
	}
	return e.happen()
}

// relayWorks checks that a's status "live" is true: a message that may use only the relay gets through promptly.
func (r *roaming) relayWorks(ctx context.Context) error {
	if r.path == "relay" {
		return nil // the flow has shown it
	}
	ctx, stop := context.WithTimeout(ctx, busyGap)
	defer stop()
	r.first++
	r.wants.sent++
	return r.flow.to.stream(ctx, plan{To: r.flow.from.address, Count: 1, Rate: 100, Relay: true, First: r.first - 1})
}

// statusAfter says when a first reported the node as not live after a time, and when as live after that. 0: not yet.
func (r *roaming) statusAfter(t time.Duration) (lost, back time.Duration) {
	for _, e := range r.a.news.of(eventNode) {
		switch at := e.at.Sub(r.stage.begun); {
		case at < t:
		case e.Text != "live" && lost == 0:
			lost = at
		case e.Text == "live" && lost > 0:
			return lost, at
		}
	}
	return lost, 0
}

// judgeGaps measures the longest wait for a delivery after each event. Time asleep or with nothing sent is left out.
func (r *roaming) judgeGaps(records []history.Record) (err error) {
	limit := busyGap
	if r.idle() {
		limit = idleGap
	}
	for _, rec := range r.recoveries {
		gap := longestWait(records, r.flow.to.address, span{rec.awake, rec.over})
		lost, back := r.statusAfter(rec.begun)
		r.seen[rec.name] = map[string]int64{
			"gapMs":       gap.Milliseconds(),
			"noticedMs":   max(0, lost-rec.awake).Milliseconds(),
			"liveMs":      max(0, back-rec.awake).Milliseconds(),
			"recoveredMs": (rec.over - rec.awake).Milliseconds(),
		}
		if gap >= limit {
			err = errors.Join(err, fmt.Errorf("%s: a gap of %v; less than %v was wanted", rec.name, gap, limit))
		}
	}
	return err
}

// longestWait is the longest time within a span in which nothing was delivered to an end.
func longestWait(records []history.Record, receiver string, within span) (longest time.Duration) {
	last := within.from
	for _, r := range records {
		at := time.Duration(r.At) * time.Millisecond
		if r.Kind == history.Delivered && r.End == receiver && at > last && at < within.to {
			longest, last = max(longest, at-last), at
		}
	}
	return max(longest, within.to-last)
}

// judgeFailures allows a message to fail only if it was under way during a sleep that outlasts the default deadline.
func (r *roaming) judgeFailures(records []history.Record) error {
	posted := map[string]time.Duration{}
	excused, failed := 0, map[string]int{}
	for _, record := range records {
		at := time.Duration(record.At) * time.Millisecond
		if record.Kind == history.Posted {
			posted[record.Message] = at
		}
		if record.Kind != history.Settled || record.Outcome == history.OutcomeDelivered {
			continue
		}
		if slices.ContainsFunc(r.recoveries, func(rec recovery) bool {
			return rec.asleep > defaultDeadline && posted[record.Message] < rec.awake && at > rec.begun
		}) {
			excused++
		} else {
			failed[record.Reason]++
		}
	}
	r.seen["failedInLongSleep"] = excused
	if len(failed) > 0 {
		return fmt.Errorf("messages failed while both ends were awake: %v", failed)
	}
	return nil
}

// judgeStatus wants a to report each dead socket in time, and neither end to report a loss that did not happen.
func (r *roaming) judgeStatus([]history.Record) (err error) {
	for _, rec := range r.recoveries {
		if lost, _ := r.statusAfter(rec.begun); lost == 0 || lost-rec.awake >= idleGap {
			err = errors.Join(err, fmt.Errorf("%s: a's status was still live after %v", rec.name, idleGap))
		}
	}
	if n := r.a.nodeLosses(); n > len(r.recoveries) {
		err = errors.Join(err, fmt.Errorf("a lost the node %d times in %d events", n, len(r.recoveries)))
	}
	if n := r.b.nodeLosses(); n > 0 {
		err = errors.Join(err, fmt.Errorf("b lost the node %d times, though its network did not change", n))
	}
	if len(r.a.news.of(eventOnline)) > 0 {
		err = errors.Join(err, errors.New("the browser fired an online event, so the test was too easy"))
	}
	return err
}

// nodeLosses is how often the side's node status has left "live".
func (s *side) nodeLosses() (n int) {
	live := false
	for _, e := range s.news.of(eventNode) {
		if live && e.Text != "live" {
			n++
		}
		live = e.Text == "live"
	}
	return n
}
