package native

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/message"
)

// answerLane takes the answers that are large or many, so that other responses do not wait behind them.
const answerLane = "answers"

// answers turns the messages of a temporary queue into the responses to one client's calls. Because it is an ordinary
// queue, workers of all protocols and on peer nodes can reach it, and limits and outages apply as to any other.
type answers struct {
	service *Service
	client  *client
	replyTo string
	source  broker.Consumer
	roomy   bool   // the queue's limits leave room for answers that wait for a lazy receipt
	losses  uint64 // the queue's revision that the client knows of; only the client's task queue uses it
	inLane  atomic.Int64

	mu      sync.Mutex       // code that holds it must not call the broker
	calls   map[string]*call // by correlation ID
	unsent  []*call          // their answers wait for room, or for the client's return
	transit transit
	stalled bool // a timer will try them again
}

// openAnswers creates a client's queue for answers.
func (r *request) openAnswers(c *client) (*answers, error) {
	s := r.service
	made, err := s.Resolver.Resolve(destinations.Request{
		Transport: destinations.Native, Dynamic: true, Answers: true, Use: destinations.Send, User: r.login.User(),
	})
	if err == nil {
		err = r.own(c, made.Destination)
	}
	if err != nil {
		return nil, err
	}
	a := &answers{service: s, client: c, replyTo: made.Destination.String(), calls: map[string]*call{}}
	a.roomy = receiptModeFor(s.Resolver.Settings(made.Name)) == lazyReceipts
	a.transit = transit{budget: s.Budget, inLane: &a.inLane}
	queue, err := s.Broker.Queue(made.Destination)
	if err == nil {
		a.source, err = queue.Consume(a, broker.ConsumerOptions{Origin: r.runtime.String()})
	}
	if err != nil {
		s.deleteTemporaries(c, func(d temporary) bool { return d.Destination == made.Destination })
		return nil, err
	}
	a.losses = a.source.Losses().Revision()
	a.source.Grant(maxWindow)
	return a, nil
}

// Deliver implements broker.Receiver. It drops an answer that nobody waits for, because it is late or a duplicate.
func (a *answers) Deliver(d *broker.Delivery) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.calls[d.Message.CorrelationID]
	if c == nil || c.answer != nil {
		a.later(func() { a.discard(d) })
		return
	}
	c.answer = d
	if err := failureIn(d.Message); err != nil {
		a.later(func() { a.service.afterSync(func(error) { c.fail(err) }) })
		return
	}
	a.unsent = append(a.unsent, c)
	if len(a.unsent) == 1 { // otherwise the first is still waiting
		a.send()
	}
}

// later runs a task that calls the broker.
func (a *answers) later(task func()) { a.service.tasks.Add(outcomeQueue, 0, task) }

func (a *answers) discard(d *broker.Delivery) {
	d.Accept()
	a.source.Grant(1)
}

// send posts the unsent answers for which there is room. mu is held.
func (a *answers) send() {
	for ; len(a.unsent) > 0 && !a.client.away.Load(); a.unsent = a.unsent[1:] {
		if c := a.unsent[0]; c.answer != nil && !a.post(c) {
			if !a.stalled {
				a.stalled = true
				time.AfterFunc(stallRetry-rand.N(stallRetry/2), a.retry)
			}
			return
		}
	}
}

func (a *answers) retry() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stalled = false
	a.send()
}

// post sends a call's answer. It reports false if the runtime or the memory budget has no room for that. mu is held.
func (a *answers) post(c *call) bool {
	m := c.answer.Message
	size := nativewire.Size(m)
	if !a.transit.reserveMemory(size) {
		return false
	}
	// The head has only strings, integers and booleans.
	head, _ := json.Marshal(message.DestinationDelivery{
		From: a.replyTo, User: m.User, Info: []byte(m.Info), Properties: nativewire.Properties(m),
	})
	head = append(head, '\n')
	encoded := len(head) + len(m.Body)
	if problem := sizeProblem(encoded); problem != "" {
		a.transit.releaseMemory(size)
		a.later(func() { c.fail(&callFailure{replyFailed, problem}) })
		return true
	}
	if !a.transit.reserveLane(encoded) {
		a.transit.releaseMemory(size)
		return false
	}
	lazy := a.roomy && a.transit.isLight()
	d := services.Delivery{Value: append(head, m.Body...), Lazy: lazy, Done: func(err error) {
		a.transit.releaseMemory(size)
		a.transit.releaseLane(encoded)
		a.later(func() { a.posted(c, err) })
	}}
	if !lazy {
		d.Lane = answerLane
	}
	responder := c.responder
	a.service.afterSync(func(err error) {
		if err != nil {
			d.Done(err)
		} else {
			responder.Deliver(d)
		}
	})
	return true
}

// posted handles the runtime's outcome for an answer.
func (a *answers) posted(c *call, err error) {
	waits := err != nil && a.client.away.Load()
	if !waits {
		c.forget()
	}
	if !waits && err != nil {
		a.client.recheck.request() // the client's probe then finds the call lost
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if waits {
		a.unsent = append(a.unsent, c)
	}
	a.send()
}

// resume sends what has waited for the client's return. If the queue has dropped answers meanwhile, any call that lacks
// one may wait in vain. a may be nil.
func (a *answers) resume() {
	if a == nil {
		return
	}
	if revision := a.source.Losses().Revision(); revision != a.losses {
		a.losses = revision
		a.failCalls(func(c *call) bool { return c.answer == nil })
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.send()
}

// Ended implements broker.EndReceiver.
func (a *answers) Ended(error) {
	a.service.schedule(a.client.runtime, func() {
		a.client.answers = nil
		a.failCalls(anyCall)
	})
}

// failCalls tells the chosen calls that their answers are lost.
func (a *answers) failCalls(chosen func(*call) bool) {
	for _, c := range a.choose(chosen) {
		if a.client.away.Load() {
			c.forget() // the client probes when it is back
		} else {
			c.fail(errAnswerLost)
		}
	}
}

// assumeReceipts ends the calls of a client that leaves. The receipts for its answers may still be under way, and those
// would otherwise be counted as dropped. a may be nil.
func (a *answers) assumeReceipts() {
	if a != nil {
		for _, c := range a.choose(anyCall) {
			c.forget()
		}
	}
}

// choose runs chosen with mu held.
func (a *answers) choose(chosen func(*call) bool) []*call {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(a.calls)), func(c *call) bool { return !chosen(c) })
}

func anyCall(*call) bool { return true }
