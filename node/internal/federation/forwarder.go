package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	forwardOverhead = 2 << 10  // memory of a forward beyond the message's bytes
	forwardWindow   = 2 << 20  // bytes in flight to one peer: about a thousand small messages
	forwardBacklog  = 16 << 20 // bytes in flight or waiting for one peer; beyond this, senders block
)

// A forward is a message that is queued for a peer, or in flight to it.
type forward struct {
	id      string // lets the peer detect a duplicate
	to      address.Destination
	message *broker.Message
	size    int
	added   time.Time
	done    func(error)
	entry   *journal.Entry // nil unless the message is stored in the journal

	call  call // the request in flight; zero until it is posted
	plain bool // send without extended properties, for an old peer
	doubt bool // an earlier attempt may have reached the peer
}

func newForward(id string, to address.Destination, m *broker.Message) *forward {
	return &forward{id: id, to: to, message: m, size: forwardOverhead + nativewire.Size(m)}
}

// A forwarder sends messages to one peer, in order and pipelined.
//
// Only one message is in flight until the peer has answered. Later messages carry the epoch from that answer. A peer
// that has restarted refuses the old epoch, so no message overtakes an earlier one that has to be resent.
type forwarder struct {
	peer *peer

	mu                sync.Mutex
	room              sync.Cond
	queue             []*forward
	posted            int // the number of messages in flight, which are at the front of queue
	inFlight, backlog int // bytes
	running           bool
	open              bool // the peer is answering, so the whole window may be used
	extended          bool // the peer is known to understand message.SendExtended
	epoch             uint64
	answered          time.Time
}

func newForwarder(p *peer) *forwarder {
	f := &forwarder{peer: p}
	f.room.L = &f.mu
	return f
}

// add queues a message, and blocks while the backlog is full. If add returns nil, done is called later with the result.
// Results are reported in the order in which the messages were added.
func (f *forwarder) add(x *forward, done func(error)) error {
	err := f.reserve(x)
	x.done = done
	if err == nil {
		f.push(x)
	}
	return err
}

// send forwards a message and waits for the result.
func (f *forwarder) send(x *forward) error {
	result := make(chan error, 1)
	if err := f.add(x, func(err error) { result <- err }); err != nil {
		return err
	}
	return <-result
}

// reserve waits for room in the backlog and reserves memory for x. After it succeeds, the caller must call either push
// or release.
func (f *forwarder) reserve(x *forward) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.backlog > 0 && int64(f.backlog) >= min(forwardBacklog, f.peer.budget.Limit()/16) {
		f.room.Wait()
	}
	if err := f.peer.budget.Reserve(budget.Buffers, x.cost(), f.backlog); err != nil {
		return err
	}
	f.backlog += x.size
	return nil
}

func (f *forwarder) push(x *forward) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x.added = time.Now()
	f.queue = append(f.queue, x)
	f.fill()
	if !f.running {
		f.running = true
		go f.run()
	}
}

// cost returns the memory to reserve for x, including the copy that the runtime holds.
func (x *forward) cost() int { return 2 * x.size }

// timeLeft returns the time until x times out. Each answer from the peer restarts the timeout, so a long backlog does
// not fail while it makes progress. The caller must hold f.mu.
func (f *forwarder) timeLeft(x *forward) time.Duration {
	return answerTimeout - min(time.Since(x.added), time.Since(f.answered))
}

// fill posts as many messages as the window allows. The caller must hold f.mu.
func (f *forwarder) fill() {
	for f.posted < len(f.queue) && (f.posted == 0 || f.open && f.inFlight < forwardWindow) {
		x := f.queue[f.posted]
		if x.call.sent == nil {
			q := x.request(f.peer)
			if q.Do == message.SendExtended && !f.extended {
				f.open = false
				if f.posted > 0 { // send x alone, because it may have to be resent in plain form
					return
				}
			}
			if f.open {
				q.Run = f.epoch
			}
			x.call = f.peer.post(q, x.message.Body, f.timeLeft(x))
		}
		f.posted++
		f.inFlight += x.size
	}
}

func (x *forward) request(p *peer) *message.DestinationRequest {
	m := x.message
	q := &message.DestinationRequest{
		Do: "send", ID: x.id, At: p.name(x.to), TTL: nativewire.TTL(m), Properties: nativewire.Properties(m),
	}
	q.Retain = m.Retain
	q.ReplyTo = withHost(m.ReplyTo, p.runtime.Domain())
	if now := time.Now().UnixMilli(); m.DeliverAt > now {
		q.Delay = m.DeliverAt - now
	}
	if m.Durable || m.AMQP != nil {
		q.Transit = nativewire.Transit(m, 0)
	}
	if x.plain {
		q.Extended = message.Extended{}
	} else if q.Extended.Used() || q.Delay > 0 {
		q.Do = message.SendExtended
	}
	return q
}

// run collects the answers in order, until the queue is empty.
func (f *forwarder) run() {
	for x := f.front(); x != nil; x = f.front() {
		answer, err := x.call.wait(context.Background())
		x.doubt = x.doubt || errors.Is(err, broker.ErrDoubt)
		timeLeft := f.note(answer, err, x)
		if x.fallBack(err) || errors.Is(err, errRestarted) && timeLeft > retryPause && f.peer.pause() {
			f.rewind()
			continue
		}
		if x.doubt && errors.Is(err, broker.ErrAway) && !errors.Is(err, broker.ErrDoubt) {
			err = fmt.Errorf("%w: %v", broker.ErrDoubt, err)
		}
		f.remove(x)
		f.release(x)
		x.done(err)
	}
}

// fallBack reports whether to resend x without extended properties, because the peer is too old for them, and marks x
// accordingly. It returns false for a message with a priority or a delay, whose delivery would change.
func (x *forward) fallBack(err error) bool {
	refused, ok := errors.AsType[*refusal](err)
	m := x.message
	if !ok || !refused.outdated || m.Priority() != broker.DefaultPriority || m.DeliverAt > time.Now().UnixMilli() {
		return false
	}
	x.plain = true
	return true
}

func (f *forwarder) front() *forward {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fill()
	if len(f.queue) == 0 {
		f.running = false
		f.queue = nil
		return nil
	}
	return f.queue[0]
}

// note updates the peer's state from the result of a request, and returns the time left to retry x.
func (f *forwarder) note(answer message.DestinationAnswer, err error, x *forward) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case errors.Is(err, broker.ErrAway):
		f.open = false
	case err != nil:
		f.answered = time.Now()
	default:
		f.open = true
		f.epoch = answer.Epoch
		f.extended = answer.Epoch != 0
		f.answered = time.Now()
	}
	return f.timeLeft(x)
}

// rewind waits for the requests in flight, and then makes fill start again at the front of the queue. It keeps the
// results of later messages that need no retry.
func (f *forwarder) rewind() {
	f.mu.Lock()
	f.open = false
	flight := slices.Clone(f.queue[:f.posted])
	f.mu.Unlock()
	for i, x := range flight {
		if _, err := x.call.wait(context.Background()); i == 0 || errors.Is(err, errRestarted) {
			x.call = call{}
			x.doubt = x.doubt || errors.Is(err, broker.ErrDoubt)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.posted = 0
	f.inFlight = 0
}

func (f *forwarder) remove(x *forward) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queue[0] = nil
	f.queue = f.queue[1:]
	f.posted--
	f.inFlight -= x.size
}

func (f *forwarder) release(x *forward) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.backlog -= x.size
	f.peer.budget.Release(budget.Buffers, x.cost())
	f.room.Broadcast()
}
