package host

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/stubs"
)

// loop is the runtime's event loop. It applies inputs from the inbox, passes the resulting events to the core, and
// hands each of the core's effects to one of its parts. One goroutine at a time owns the loop and all its parts; the
// inbox decides which. The loop never waits for the network or for a listener.
type loop struct {
	runtime    *Runtime
	core       machine.Machine // the core
	trace      *trace
	phase      phase
	generation uint8 // counts replacements of the core, so that inputs meant for an earlier core are ignored

	batch       []input        // the inputs of the current turn
	events      []engine.Event // the events for the next step
	spareEvents []engine.Event // the previous step's slice of events, kept for reuse

	clock       *coreClock
	outbox      *outbox
	deliveries  *deliveries
	endpoints   *endpointTable
	claims      *claims
	transports  *transports
	persistence *persistence // nil without a store
	queries     *queries
	policy      policyState
	guess       domainGuess
	stalls      stalls
	deadlocks   deadlocks
}

// A phase is a stage of the loop's shutdown. The phase only ever increases.
type phase uint8

const (
	running    phase = iota
	closing          // Close was called; the loop waits for the messages in flight
	graceEnded       // the grace period for those messages has ended
	stopped          // the loop has stopped
)

func newLoop(r *Runtime, first *stubs.Socket, storage *persistence, guessed bool) *loop {
	l := &loop{runtime: r, persistence: storage, queries: newQueries(), guess: domainGuess{active: guessed}}
	l.clock = newCoreClock(l)
	l.outbox = newOutbox(l)
	l.deliveries = newDeliveries(l)
	l.endpoints = newEndpointTable(l)
	l.transports = newTransports(l, first)
	storage.attach(l)
	return l
}

// tell adds an event to the core's next step.
func (l *loop) tell(e engine.Event) { l.events = append(l.events, e) }

// reportProblem reports a Problem event to the runtime's watchers.
func (l *loop) reportProblem(text string) { l.runtime.watchers.notify(Problem{Text: text}) }

// run is the body of the loop's own goroutine, and returns when the loop is over. effects are those that the core
// returned when it started.
func (l *loop) run(effects []engine.Effect) {
	for _, e := range effects {
		l.do(e)
	}
	l.steps()
	for inbox := l.runtime.inbox; l.phase != stopped; {
		l.turn()
		if l.phase == stopped {
			break
		}
		released := inbox.release(l.outbox.waiting > 0)
		if released {
			<-inbox.wake
		}
	}
}

// runHere runs the loop on the calling goroutine, which must have just become its owner. The caller has other work, so
// after at most two turns runHere passes the loop to the loop's own goroutine. That goroutine also does the shutdown.
func (l *loop) runHere() {
	for range 2 {
		l.turn()
		if l.phase == stopped {
			break
		}
		if l.runtime.inbox.release(l.outbox.waiting > 0) {
			return
		}
	}
	l.runtime.inbox.pass()
}

// turn applies one batch of inputs from the inbox and steps the core. It ends a closing loop once all messages have
// settled or the grace period is over.
func (l *loop) turn() {
	l.batch = l.runtime.inbox.take(l.batch[:0])
	for _, in := range l.batch {
		in.apply(l)
	}
	clear(l.batch)
	l.endpoints.endTurn()
	l.steps()
	if l.phase == graceEnded || l.phase == closing && l.outbox.waiting == 0 {
		l.finishClosing()
	}
}

// steps steps the core until no events are left. Events caused by the effects of one step go into the next step.
func (l *loop) steps() {
	for len(l.events) > 0 && l.phase != stopped {
		l.step()
	}
}

// step passes the pending events to the core and carries out the effects.
func (l *loop) step() {
	if e := l.policy.localTime(l); e != nil {
		l.events = slices.Insert(l.events, 0, e)
	}
	if e := l.clock.socketMoved(l.runtime.layers.port); e != nil {
		l.events = slices.Insert(l.events, 0, e)
	}
	events := l.events
	l.events = l.spareEvents[:0]
	// feed may need several steps of the core, after sleep or a trap. The events are stored only after the last one.
	waiting := l.persistence.waiting()
	l.feed(events)
	l.persistence.stored(waiting)
	l.deliveries.endFrames()
	clear(events)
	l.spareEvents = events
}

// feed runs one step of the core with the given events. With a store, the step is written before any of its effects is
// carried out.
func (l *loop) feed(events []engine.Event) {
	now := l.clock.now()
	// A step handles its events before its timers. After system sleep, the timers get a step of their own first, so
	// that messages that expired during the sleep are not sent.
	woke := l.clock.woke()
	if woke {
		l.feed([]engine.Event{&engine.TimePassed{}})
		if l.phase == stopped {
			return
		}
		now = l.clock.now()
	}
	l.trace.addEvents(now, events)
	effects, err := l.core.Step(now, events...)
	if err != nil {
		l.stepFailed(events, err)
		return
	}
	l.trace.writeEffects(effects)
	if err := l.persistence.storeStep(now, events, effects); err != nil {
		l.storeFailed(err)
		return
	}
	for _, e := range effects {
		l.do(e)
	}
	l.deliveries.endStep()
	l.outbox.failBlocked()
	l.persistence.compact()
}

// stepFailed handles a step that the core failed. A trap costs only the event that caused it. Any other error ends the
// loop.
func (l *loop) stepFailed(events []engine.Event, err error) {
	var trap *machine.TrapError
	switch {
	case errors.As(err, &trap) && len(events) > 1:
		// One of the events caused the trap. The core was rolled back, so the events can be retried one at a time.
		l.trace.trapped(err)
		for _, e := range events {
			l.feed([]engine.Event{e})
		}
	case errors.As(err, &trap):
		l.trace.trapped(err)
		l.dropEvent(events[0], err)
	default:
		l.coreFailed(err)
	}
}

// dropEvent drops an event on which the core trapped, and fails the message or query that the event belongs to.
func (l *loop) dropEvent(event engine.Event, err error) {
	l.reportProblem(fmt.Sprintf("the core failed on an event of type %T: %v", event, err))
	switch e := event.(type) {
	case *engine.MessagePosted:
		l.outbox.rejectTrapped(e.Msg, err)
	case *engine.JSONReceived:
		l.deliveries.dropPlain(e.JSON)
	case *engine.StatsAsked:
		l.queries.answered(l, e.Job, nil)
	case *engine.ExplanationAsked:
		l.queries.answered(l, e.Job, nil)
	case *engine.CopyReceived:
		l.queries.answered(l, e.Job, nil)
	case *engine.PolicyGiven:
		l.queries.answered(l, e.Job, nil)
	}
}

// coreFailed ends the loop after a fatal error of the core, and fails all pending messages with Broken.
func (l *loop) coreFailed(err error) {
	if l.phase == stopped {
		return
	}
	l.reportProblem("the core failed: " + err.Error())
	l.outbox.rejectAll(Broken, err)
	l.phase = stopped
}

// apply makes a phase usable as an input, which advances the loop to that phase. Entering closing starts the grace
// period.
func (p phase) apply(l *loop) {
	if p == closing && l.phase == running {
		inbox := l.runtime.inbox
		time.AfterFunc(layer.Grace, func() { inbox.put(graceEnded) })
	}
	l.phase = max(l.phase, p)
}

// finishClosing tells the core that the runtime is closing, and ends the loop. A runtime with a store saves its state
// instead, because its next run resumes the sessions.
func (l *loop) finishClosing() {
	if l.persistence != nil {
		l.saveAndStop()
		return
	}
	l.endpoints.sendHeldAcks()
	l.tell(&engine.Closing{})
	for turns := 0; len(l.events) > 0 && turns < 8 && l.phase != stopped; turns++ {
		l.step()
	}
	l.phase = stopped
}

// shutDown fails all pending messages and frees the loop's resources. It returns when all connections are closed.
func (l *loop) shutDown() {
	l.clock.stop()
	for _, in := range l.runtime.inbox.close() {
		if in, ok := in.input.(postInput); ok {
			in.posted.fail(&Error{Code: Closed, To: in.posted.event.To.String()})
		}
	}
	l.runtime.layers.stop()
	l.outbox.rejectAll(Closed, nil)
	parked, _ := l.guess.end()
	for _, p := range parked {
		p.fail(&Error{Code: Closed, To: p.event.To.String()})
	}
	for _, e := range l.endpoints.all() {
		e.end()
		e.mailbox.drain()
	}
	l.transports.close()
	if err := l.core.Close(); err != nil {
		l.reportProblem(err.Error())
	}
	if err := l.persistence.end(); err != nil {
		l.reportProblem(err.Error())
	}
	l.core = nil // the application may keep the Runtime
	l.deliveries.dropAll()
	l.trace.end()
	l.runtime.watchers.close()
}

// saveAndStop saves the whole state for the next run, and ends the loop. Pending messages stay in the store.
func (l *loop) saveAndStop() {
	for _, e := range l.endpoints.all() {
		e.acknowledgeHeld(l)
	}
	l.step()
	l.clock.advance(flushAdvance)
	l.tell(&engine.TimePassed{})
	for turns := 0; len(l.events) > 0 && turns < 8 && l.phase != stopped; turns++ {
		l.step()
	}
	if l.phase == stopped {
		return
	}
	if err := l.persistence.storeState(); err != nil {
		l.reportProblem(fmt.Sprintf("cannot compact the store: %v", err))
	}
	for _, p := range l.outbox.posted.all() {
		p.maybeSent = true // report Maybe, because the next run sends the message
	}
	l.phase = stopped
}

// storeFailed ends the loop after a step could not be written to the store. None of the step's effects is carried out.
func (l *loop) storeFailed(err error) {
	l.reportProblem("cannot write to the store, closing the runtime: " + err.Error())
	for _, p := range l.outbox.posted.all() {
		p.maybeSent = true // report Maybe: the next run may find the message in the store, and send it
	}
	l.outbox.rejectAll(NotStored, err)
	l.phase = stopped
}

// flushAdvance is how far saveAndStop advances the core's clock to flush delayed output, such as the acknowledgement of
// a message that was just handled. It must be longer than the core delays such output.
const flushAdvance = 50 * time.Millisecond
