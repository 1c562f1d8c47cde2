package webhook

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/tracecontext"
)

const (
	prefetchFactor = 4        // deliveries prefetched per concurrent request, so that none waits for the journal
	maxOfGroup     = 64       // deliveries held per group; the rest of the group stays in the queue
	maxHeld        = 1024     // deliveries held, excluding those that wait for another of their group
	maxReadyBytes  = 32 << 20 // bytes of the deliveries that are running or ready to run
	// No further request starts once the running ones have maxSending bytes of messages. Each request holds a copy of
	// its message, which JSON escaping can make six times as large.
	maxSending = 8 << 20

	newPerRepeat = 4 // new jobs that go before each refused one, so that bad messages do not take the whole rate

	stopGrace = time.Second // lets requests in flight finish, so that they are not repeated

	emptyCheckInterval = 10 * time.Second // long, because the broker can count only all of its subscriptions at once
)

// A source is a dispatcher's consumer of one queue or subscription.
type source struct {
	dispatcher *dispatcher
	consumer   broker.Consumer
	credit     int // granted, and not yet seen as a job
}

// Deliver implements broker.Receiver.
func (s *source) Deliver(d *broker.Delivery) { s.dispatcher.add(&job{Delivery: d, source: s}) }

// Ended implements broker.EndReceiver.
func (s *source) Ended(error) { s.dispatcher.ended() }

// A job is a delivery that the dispatcher has not settled.
type job struct {
	*broker.Delivery
	source  *source
	horizon uint64 // the journal position at which the message is durable
	outcome outcome
	record  record
	// owedGap has its next request follow a gap, so that a rate just above the limit does not hit it again and again.
	owedGap bool
	probes  bool // its latest request began while the throttle was probing
}

// A dispatcher posts the messages of a webhook. It runs requests concurrently, but those of one message group one at a
// time and in order.
type dispatcher struct {
	hook     *hook
	sources  []*source // a second source drains the subscription of a former topic
	finished chan *job
	ended    context.CancelFunc

	mu      sync.Mutex // guards arrived; the other fields belong to run
	arrived []*job
	wake    chan struct{}

	waiting   []*job             // in the queue's order
	running   int                // the number of requests in flight
	newInARow int                // the requests since the latest for a refused job
	repeating int                // those of them that were refused before
	delayed   map[*job]time.Time // failed and refused jobs by retry time; the broker would redeliver them at once
	busy      map[string]*job    // by group: its running or delayed job
	sending   int                // the total sendingSize of the running jobs
	throttle  throttle
	judge     judge
	busySince time.Time // the latest step, if there was work
	config    *Config

	nextEmptyCheck time.Time
}

func newDispatcher(h *hook, ended context.CancelFunc) *dispatcher {
	return &dispatcher{
		hook: h, ended: ended, finished: make(chan *job, maxConcurrency), wake: make(chan struct{}, 1),
		delayed: map[*job]time.Time{}, busy: map[string]*job{},
	}
}

// consume adds a source. It must be called before run.
func (dp *dispatcher) consume(queue broker.Queue) (err error) {
	s := &source{dispatcher: dp}
	options := broker.ConsumerOptions{GroupLimit: maxOfGroup, GroupsLastValues: true, PausesItself: true}
	s.consumer, err = queue.Consume(s, options)
	if err == nil {
		dp.sources = append(dp.sources, s)
	}
	return err
}

// add accepts a delivery. The broker calls it, so it must not block.
func (dp *dispatcher) add(j *job) {
	if journal := dp.hook.Broker.Local().Journal(); journal != nil {
		j.horizon = journal.Horizon()
	}
	dp.mu.Lock()
	dp.arrived = append(dp.arrived, j)
	dp.mu.Unlock()
	select {
	case dp.wake <- struct{}{}:
	default:
	}
}

// run dispatches jobs until ctx ends, and then returns the unfinished messages to the queue.
func (dp *dispatcher) run(ctx context.Context) {
	requests, cancel := context.WithCancel(context.Background())
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(dp.step(requests))
		select {
		case j := <-dp.finished:
			dp.countBusyTime(time.Now())
			dp.finish(j)
			for len(dp.finished) > 0 {
				dp.finish(<-dp.finished)
			}
		case <-dp.wake:
		case <-dp.hook.changed:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	for _, s := range dp.sources {
		s.consumer.Suspend()
	}
	defer time.AfterFunc(stopGrace, cancel).Stop()
	for ; dp.running > 0; dp.running-- {
		j := <-dp.finished
		if j.outcome.result == Delivered {
			j.Accept()
		} else if j.outcome.result == Failed && !j.outcome.refused {
			j.Seen()
		}
	}
	dp.close()
}

func (dp *dispatcher) close() {
	for _, s := range dp.sources {
		s.consumer.Close()
	}
}

// step starts the requests that can start, and returns the time until the next step is due.
func (dp *dispatcher) step(requests context.Context) time.Duration {
	now := time.Now()
	next := time.Hour
	if config := dp.hook.config.Load(); config != dp.config {
		if dp.config != nil && config.url != dp.config.url {
			dp.throttle = throttle{}
		}
		dp.config = config
	}
	dp.countBusyTime(now)
	dp.collect()
	var again []*job
	for j, due := range dp.delayed {
		switch {
		case now.Before(due):
			next = min(next, due.Sub(now))
		case j.outcome.refused && !j.expired(now):
			again = append(again, j)
		default:
			delete(dp.delayed, j)
			dp.giveBack(j, !j.outcome.refused)
		}
	}
	slices.SortFunc(again, func(a, b *job) int { return dp.delayed[a].Compare(dp.delayed[b]) })
	window := prefetchFactor * dp.config.concurrency
	if dp.throttle.unreachable {
		window, _ = dp.throttle.limit(1, 0, now)
	}
	if window == 0 { // leave messages in the queue, where other consumers and the operator can reach them
		dp.returnWaiting(func(*job) bool { return true })
	}
	held := dp.start(requests, again, now)
	limit, changes := dp.throttle.limit(dp.config.concurrency, dp.running, now)
	if changes.After(now) {
		next = min(next, changes.Sub(now))
	}
	if held || dp.running > 0 {
		dp.busySince = now
	}
	dp.grant(dp.room(window, limit))
	if len(dp.sources) > 1 {
		next = min(next, dp.deleteFormerIfEmpty(now))
	}
	return next
}

// room returns how many more jobs to ask the broker for. Jobs behind a delayed job of their group do not count, nor do
// those behind a running job while another request could start. A failing or slow group thus leaves capacity for the
// others.
func (dp *dispatcher) room(window, limit int) int {
	ready := 0
	queued := 0
	bytes := dp.sending + dp.refusedBytes()
	for _, j := range dp.waiting {
		first := dp.busy[j.Message.OrderKey()]
		_, delayed := dp.delayed[first]
		switch {
		case first == nil:
			ready++
			bytes += len(j.Message.Body)
		case !delayed && dp.running >= limit:
			queued++
		}
	}
	if bytes >= maxReadyBytes {
		return 0
	}
	return min(window-queued, maxHeld-len(dp.delayed)) - dp.running - ready
}

// grant divides the credit for further jobs evenly among the sources, so that neither an idle nor a busy source blocks
// the other.
func (dp *dispatcher) grant(room int) {
	share := (room + len(dp.sources) - 1) / len(dp.sources)
	for _, s := range dp.sources {
		if more := share - s.credit; more > 0 {
			s.credit += more
			s.consumer.Grant(more)
		}
	}
}

// deleteFormerIfEmpty deletes the subscription of a former topic once all of its messages are settled. It returns the
// time until the next check.
func (dp *dispatcher) deleteFormerIfEmpty(now time.Time) time.Duration {
	if now.Before(dp.nextEmptyCheck) {
		return dp.nextEmptyCheck.Sub(now)
	}
	dp.nextEmptyCheck = now.Add(emptyCheckInterval)
	// While the subscription is bound to a topic, a message may still arrive.
	if state, found := dp.hook.subscription(); found && len(state.Topics)+state.Waiting+state.Held == 0 {
		dp.sources[1].consumer.Close()
		dp.sources = dp.sources[:1]
		_ = dp.hook.Broker.Local().DeleteSubscription(state.ID) // an operator may have deleted it already
	}
	return emptyCheckInterval
}

func (dp *dispatcher) collect() {
	dp.mu.Lock()
	defer dp.mu.Unlock()
	for _, j := range dp.arrived {
		j.source.credit--
	}
	if len(dp.arrived) > 0 {
		dp.throttle.offerNew()
	}
	dp.waiting = append(dp.waiting, dp.arrived...)
	clear(dp.arrived)
	dp.arrived = dp.arrived[:0]
}

// countBusyTime tells the pace for how long requests have run or waited since the latest step.
func (dp *dispatcher) countBusyTime(now time.Time) {
	if !dp.busySince.IsZero() {
		dp.throttle.pace.busy += now.Sub(dp.busySince)
		dp.busySince = time.Time{}
	}
}

// start begins the requests that the throttle allows, and reports whether that has held one back. The refused jobs that
// are due again go first in their turn, but not as a probe, which must not fail because of its message.
func (dp *dispatcher) start(ctx context.Context, again []*job, now time.Time) (held bool) {
	begin := func(j *job) bool {
		if !held {
			limit, _ := dp.throttle.limit(dp.config.concurrency, dp.running, now)
			held = dp.running >= limit || dp.sending >= maxSending
		}
		if !held && j.owedGap && dp.throttle.pace.rate > 0 && !dp.throttle.probing() {
			j.owedGap = false
			dp.throttle.pace.skip(now)
			held = true
		}
		if !held {
			dp.begin(ctx, j, now)
		}
		return !held
	}
	dp.throttle.width.widenIfDue(dp.config.concurrency, now)
	probes := dp.throttle.probing() || dp.throttle.width.widened
	for !probes && dp.newInARow >= newPerRepeat && len(again) > 0 && begin(again[0]) {
		again = again[1:]
	}
	dp.waiting = slices.DeleteFunc(dp.waiting, func(j *job) bool {
		if _, busy := dp.busy[j.Message.OrderKey()]; busy {
			return false
		}
		if j.expired(now) {
			j.Return(false) // the broker drops and counts it
			return true
		}
		return begin(j)
	})
	for len(again) > 0 && begin(again[0]) {
		again = again[1:]
	}
	return held
}

func (dp *dispatcher) begin(ctx context.Context, j *job, now time.Time) {
	delete(dp.delayed, j)
	dp.sending += j.sendingSize()
	dp.running++
	dp.newInARow++
	if j.record.count > 0 {
		dp.newInARow = 0
	}
	dp.repeating += min(j.record.count, 1)
	if group := j.Message.OrderKey(); group != "" {
		dp.busy[group] = j
	}
	dp.throttle.started(j, now)
	dp.judge.started(&j.record)
	go dp.request(ctx, j, dp.config)
}

func (j *job) expired(now time.Time) bool {
	return !j.Message.Expires.IsZero() && !now.Before(j.Message.Expires)
}

// sendingSize returns what a job counts towards maxSending. It is capped below that limit, so that one large and slow
// request cannot block all others.
func (j *job) sendingSize() int { return min(len(j.Message.Body), maxSending/2) }

func (dp *dispatcher) request(ctx context.Context, j *job, config *Config) {
	defer func() { dp.finished <- j }()
	// Wait until the message is durable. If a crash lost a message that the endpoint has seen, its sender would repeat
	// it under another ID.
	if journal := dp.hook.Broker.Local().Journal(); journal != nil {
		if err := journal.Wait(j.horizon); err != nil {
			j.outcome = outcome{result: Unreachable}
			return
		}
	}
	id, body := payload(j.Delivery, dp.hook.Resolver)
	dp.hook.Budget.Charge(budget.Buffers, cap(body))
	defer dp.hook.Budget.Release(budget.Buffers, cap(body))
	began := time.Now()
	trace := tracecontext.FromMessage(j.Message.Header, j.Message.TraceState)
	j.outcome = post(ctx, dp.hook.transport, config, id, body, trace)
	j.outcome.took = time.Since(began)
	if ctx.Err() == nil {
		dp.hook.monitor.note(id, j.outcome)
	}
}

func (dp *dispatcher) release(j *job) {
	delete(dp.busy, j.Message.OrderKey())
}

// giveBack returns a job to the queue with the later ones of its group, which would otherwise overtake it.
func (dp *dispatcher) giveBack(j *job, tried bool) {
	if group := j.Message.OrderKey(); group != "" {
		dp.returnWaiting(func(other *job) bool { return other.Message.OrderKey() == group })
	}
	dp.release(j)
	j.Return(tried)
}

// returnWaiting returns the selected waiting jobs to the queue without counting an attempt. It revokes the sources'
// credit first, so nothing more arrives until the next grant.
func (dp *dispatcher) returnWaiting(which func(*job) bool) {
	for _, s := range dp.sources {
		s.credit -= s.consumer.Revoke(math.MaxInt)
	}
	dp.collect()
	dp.waiting = slices.DeleteFunc(dp.waiting, func(j *job) bool {
		if !which(j) {
			return false
		}
		j.Return(false)
		return true
	})
}
