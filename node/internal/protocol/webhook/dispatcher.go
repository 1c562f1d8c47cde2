package webhook

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	// firstRetry is the pause after a message's first failure. The pause doubles up to maxRetryFactor times this value,
	// so ten attempts take over five minutes; the broker's own backoff would use them up in 13 s.
	firstRetry     = time.Second
	maxRetryFactor = 100

	prefetchFactor = 4        // deliveries prefetched per concurrent request, so that none waits for the journal
	maxOfGroup     = 64       // deliveries held per group; the rest of the group stays in the queue
	maxHeld        = 1024     // deliveries held, excluding those that wait for another of their group
	maxReadyBytes  = 32 << 20 // bytes of the deliveries that are running or ready to run
	// No further request starts once the running ones have maxSending bytes of messages. Each request holds a copy of
	// its message, which JSON escaping can make six times as large.
	maxSending = 8 << 20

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

	waiting  []*job             // in the queue's order
	running  int                // the number of requests in flight
	delayed  map[*job]time.Time // failed jobs by retry time; the broker would redeliver them at once
	busy     map[string]*job    // by group: its running or delayed job
	sending  int                // the total sendingSize of the running jobs
	throttle throttle
	config   *Config

	nextEmptyCheck time.Time
}

func newDispatcher(h *hook, ended context.CancelFunc) *dispatcher {
	return &dispatcher{
		hook: h, ended: ended, finished: make(chan *job, maxConcurrency), wake: make(chan struct{}, 1),
		delayed: map[*job]time.Time{}, busy: map[string]*job{},
	}
}

// consume adds a source. It must be called before run.
func (x *dispatcher) consume(queue broker.Queue) (err error) {
	s := &source{dispatcher: x}
	s.consumer, err = queue.Consume(s, broker.ConsumerOptions{GroupLimit: maxOfGroup, GroupsLastValues: true})
	if err == nil {
		x.sources = append(x.sources, s)
	}
	return err
}

// add accepts a delivery. The broker calls it, so it must not block.
func (x *dispatcher) add(j *job) {
	if journal := broker.JournalOf(x.hook.Broker); journal != nil {
		j.horizon = journal.Horizon()
	}
	x.mu.Lock()
	x.arrived = append(x.arrived, j)
	x.mu.Unlock()
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// run dispatches jobs until ctx ends, and then returns the unfinished messages to the queue.
func (x *dispatcher) run(ctx context.Context) {
	requests, cancel := context.WithCancel(context.Background())
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(x.step(requests))
		select {
		case j := <-x.finished:
			x.finish(j)
			for len(x.finished) > 0 {
				x.finish(<-x.finished)
			}
		case <-x.wake:
		case <-x.hook.changed:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	for _, s := range x.sources {
		s.consumer.Suspend()
	}
	defer time.AfterFunc(stopGrace, cancel).Stop()
	for ; x.running > 0; x.running-- {
		j := <-x.finished
		if j.outcome.result == Delivered {
			j.Accept()
		} else if j.outcome.result == Failed {
			j.Seen()
		}
	}
	x.close()
}

func (x *dispatcher) close() {
	for _, s := range x.sources {
		s.consumer.Close()
	}
}

// step starts the requests that can start, and returns the time until the next step is due.
func (x *dispatcher) step(requests context.Context) time.Duration {
	now := time.Now()
	next := time.Hour
	if config := x.hook.config.Load(); config != x.config {
		if x.config != nil && config.url != x.config.url {
			x.throttle = throttle{}
		}
		x.config = config
	}
	x.collect()
	for j, due := range x.delayed {
		if now.Before(due) {
			next = min(next, due.Sub(now))
		} else {
			delete(x.delayed, j)
			x.giveBack(j, true)
		}
	}
	limit := x.throttle.limit(x.config.concurrency, now)
	window := prefetchFactor * x.config.concurrency
	if limit == 0 {
		next = min(next, x.throttle.until.Sub(now))
	}
	if x.throttle.probing() {
		window = limit
	}
	if window == 0 { // leave messages in the queue, where other consumers and the operator can reach them
		x.returnWaiting(func(*job) bool { return true })
	}
	x.start(requests, limit, now)
	x.grant(x.room(window, limit))
	if len(x.sources) > 1 {
		next = min(next, x.deleteFormerIfEmpty(now))
	}
	return next
}

// room returns how many more jobs to ask the broker for. Jobs behind a delayed job of their group do not count, nor do
// those behind a running job while another request could start. A failing or slow group thus leaves capacity for the
// others.
func (x *dispatcher) room(window, limit int) int {
	ready := 0
	queued := 0
	bytes := x.sending
	for _, j := range x.waiting {
		first := x.busy[j.Message.OrderKey()]
		_, delayed := x.delayed[first]
		switch {
		case first == nil:
			ready++
			bytes += len(j.Message.Body)
		case !delayed && x.running >= limit:
			queued++
		}
	}
	if bytes >= maxReadyBytes {
		return 0
	}
	return min(window-queued, maxHeld-len(x.delayed)) - x.running - ready
}

// grant divides the credit for further jobs evenly among the sources, so that neither an idle nor a busy source blocks
// the other.
func (x *dispatcher) grant(room int) {
	share := (room + len(x.sources) - 1) / len(x.sources)
	for _, s := range x.sources {
		if more := share - s.credit; more > 0 {
			s.credit += more
			s.consumer.Grant(more)
		}
	}
}

// deleteFormerIfEmpty deletes the subscription of a former topic once all of its messages are settled. It returns the
// time until the next check.
func (x *dispatcher) deleteFormerIfEmpty(now time.Time) time.Duration {
	if now.Before(x.nextEmptyCheck) {
		return x.nextEmptyCheck.Sub(now)
	}
	x.nextEmptyCheck = now.Add(emptyCheckInterval)
	// While the subscription is bound to a topic, a message may still arrive.
	if state, found := x.hook.subscription(); found && len(state.Topics)+state.Waiting+state.Held == 0 {
		x.sources[1].consumer.Close()
		x.sources = x.sources[:1]
		_ = x.hook.Broker.DeleteSubscription(state.ID) // an operator may have deleted it already
	}
	return emptyCheckInterval
}

func (x *dispatcher) collect() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, j := range x.arrived {
		j.source.credit--
	}
	x.waiting = append(x.waiting, x.arrived...)
	clear(x.arrived)
	x.arrived = x.arrived[:0]
}

// start begins requests up to the limit.
func (x *dispatcher) start(ctx context.Context, limit int, now time.Time) {
	x.waiting = slices.DeleteFunc(x.waiting, func(j *job) bool {
		group := j.Message.OrderKey()
		if _, busy := x.busy[group]; busy {
			return false
		}
		if expires := j.Message.Expires; !expires.IsZero() && !now.Before(expires) {
			j.Return(false) // the broker drops and counts it
			return true
		}
		if x.running >= limit || x.sending >= maxSending {
			return false
		}
		x.sending += j.sendingSize()
		x.running++
		if group != "" {
			x.busy[group] = j
		}
		go x.request(ctx, j, x.config)
		return true
	})
}

// sendingSize returns what a job counts towards maxSending. It is capped below that limit, so that one large and slow
// request cannot block all others.
func (j *job) sendingSize() int { return min(len(j.Message.Body), maxSending/2) }

func (x *dispatcher) request(ctx context.Context, j *job, config *Config) {
	defer func() { x.finished <- j }()
	// Wait until the message is durable. If a crash lost a message that the endpoint has seen, its sender would repeat
	// it under another ID.
	if journal := broker.JournalOf(x.hook.Broker); journal != nil && journal.Wait(j.horizon) != nil {
		j.outcome = outcome{result: Unreachable}
		return
	}
	id, body := payload(j.Delivery, x.hook.Resolver)
	x.hook.Budget.Charge(budget.Buffers, cap(body))
	defer x.hook.Budget.Release(budget.Buffers, cap(body))
	began := time.Now()
	j.outcome = post(ctx, x.hook.transport, config, id, body)
	j.outcome.took = time.Since(began)
	if ctx.Err() == nil {
		x.hook.monitor.note(id, j.outcome)
	}
}

// finish settles a job whose request has ended, or delays it.
func (x *dispatcher) finish(j *job) {
	x.running--
	x.sending -= j.sendingSize()
	x.throttle.note(j.outcome, time.Now())
	switch j.outcome.result {
	case Delivered:
		x.release(j)
		j.Accept()
	case Unreachable: // like the absence of a consumer, this does not count as an attempt
		x.giveBack(j, false)
	case Failed:
		j.Explain("webhook " + x.config.name + ": " + j.outcome.cause)
		pause, configured := x.retryPause(j)
		if j.Message.OrderKey() == "" {
			least := pause
			if configured { // the broker applies the configured delay itself
				least = j.outcome.retryAfter
			}
			if j.ReturnAfter(least) {
				x.release(j)
				return
			}
		}
		x.delayed[j] = time.Now().Add(pause)
	}
}

// retryPause returns the time before a failed job's next attempt, and whether a redeliveryDelay is configured for it.
func (x *dispatcher) retryPause(j *job) (pause time.Duration, configured bool) {
	name := j.Message.To.Name
	first := firstRetry
	settings := x.hook.Resolver.Settings(name)
	configured = x.hook.Resolver.SetsRedeliveryDelay(name)
	if configured {
		first = settings.Rest
	}
	if j.Attempt == settings.Attempts { // the last attempt: the message becomes a dead letter
		return 0, configured
	}
	pause = first * time.Duration(min(1<<min(j.Attempt-1, 16), maxRetryFactor))
	return max(pause+rand.N(pause/8+1), j.outcome.retryAfter), configured
}

func (x *dispatcher) release(j *job) {
	delete(x.busy, j.Message.OrderKey())
}

// giveBack returns a job to the queue with the later ones of its group, which would otherwise overtake it.
func (x *dispatcher) giveBack(j *job, tried bool) {
	if group := j.Message.OrderKey(); group != "" {
		x.returnWaiting(func(other *job) bool { return other.Message.OrderKey() == group })
	}
	x.release(j)
	j.Return(tried)
}

// returnWaiting returns the selected waiting jobs to the queue without counting an attempt. It revokes the sources'
// credit first, so nothing more arrives until the next grant.
func (x *dispatcher) returnWaiting(which func(*job) bool) {
	for _, s := range x.sources {
		s.credit -= broker.Revoke(s.consumer, math.MaxInt)
	}
	x.collect()
	x.waiting = slices.DeleteFunc(x.waiting, func(j *job) bool {
		if !which(j) {
			return false
		}
		j.Return(false)
		return true
	})
}
