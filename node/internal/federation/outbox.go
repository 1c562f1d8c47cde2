package federation

import (
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// AppendTo implements journal.Value.
func (x *forward) AppendTo(b []byte) []byte {
	return broker.Encoded{Message: x.message}.AppendTo(journal.Encoder(b).Strings(x.id).Destination(x.to))
}

// recoverForwards returns the messages that were waiting for peers when the node stopped, by host and in order.
func recoverForwards(j *journal.Journal) map[string][]*forward {
	byHost := map[string][]*forward{}
	for _, e := range j.Recovered(journal.Forward) {
		d := e.Fields()
		m := broker.Encoded{Message: &broker.Message{}}
		id := string(d.Bytes())
		to := d.Destination()
		m.Decode(d)
		if d.Err() != nil {
			j.Fail(fmt.Errorf("restore messages for peer nodes: %w", d.Err()))
			return nil
		}
		x := newForward(id, to, m.Message)
		x.entry = e
		byHost[to.Host] = append(byHost[to.Host], x)
	}
	return byHost
}

// An outbox keeps the messages for one peer in the journal of a durable node, until the peer has answered. Each message
// keeps its ID across a restart, so the peer can discard duplicates.
type outbox struct {
	peer      *peer
	journal   *journal.Journal
	admission *journal.Admission
	drops     *drops.Counter
	resent    map[address.Destination]chan struct{} // closed when the destination's recovered messages are done
}

// add is like forwarder.add, but stores the message before forwarding it. record, if not nil, runs atomically with
// storing the message.
func (o *outbox) add(x *forward, record func(), done func(error)) error {
	if resent := o.resent[withoutParameters(x.to)]; resent != nil {
		select {
		case <-resent:
		case <-time.After(answerTimeout):
			return fmt.Errorf("%w: messages from before the restart still wait for %s", broker.ErrAway, x.to)
		}
	}
	f := o.peer.forwarder
	if err := f.reserve(x); err != nil {
		return err
	}
	o.journal.Begin()
	defer o.journal.Release()
	ticket, err := o.admission.Admit(journal.Request{Payer: journal.Payer{User: x.message.User}, Disk: x.size})
	if err != nil {
		f.release(x)
		return err
	}
	x.entry = ticket.AddValue(journal.Forward, x)
	if record != nil {
		record()
	}
	x.done = func(err error) { o.finish(x, err, done) }
	o.journal.AfterSync(func(err error) {
		if err == nil {
			f.push(x)
			return
		}
		f.release(x)
		done(fmt.Errorf("%w: %w", broker.ErrDoubt, err))
	})
	return nil
}

func (o *outbox) finish(x *forward, err error, done func(error)) {
	if errors.Is(err, broker.ErrAway) && o.peer.left.Load() { // the message stays stored, and is sent after a restart
		done(fmt.Errorf("%w: %w", broker.ErrDoubt, journal.ErrStopped))
		return
	}
	o.journal.Hold() // after a failure, done deletes what record stored
	defer o.journal.Release()
	o.journal.Delete(x.entry)
	done(err)
}

// resend forwards the recovered messages in the background. Each destination has its own goroutine, so a full queue
// delays only its own messages.
func (o *outbox) resend(recovered []*forward) {
	byDestination := map[address.Destination][]*forward{}
	for _, x := range recovered {
		o.peer.budget.Charge(budget.Buffers, x.size)
		key := withoutParameters(x.to)
		byDestination[key] = append(byDestination[key], x)
	}
	o.resent = map[address.Destination]chan struct{}{}
	for key, messages := range byDestination {
		o.resent[key] = make(chan struct{})
		go o.resendInOrder(messages, o.resent[key])
	}
}

func withoutParameters(d address.Destination) address.Destination {
	d.Parameters = ""
	return d
}

// resendInOrder forwards messages one by one, so that a retry keeps their order.
func (o *outbox) resendInOrder(recovered []*forward, done chan<- struct{}) {
	defer close(done)
	for i, x := range recovered {
		for !o.peer.left.Load() && !o.try(x) && o.peer.pause() {
		}
		o.peer.budget.Release(budget.Buffers, x.size)
		recovered[i] = nil
	}
}

// try makes one attempt to forward a recovered message, and reports whether the message was accepted or dropped. It
// returns false if the peer is down or full: the sender cannot be told of a failure, so the message must be retried.
func (o *outbox) try(x *forward) bool {
	if expires := x.message.Expires; !expires.IsZero() && time.Now().After(expires) {
		o.drops.Add(drops.Expired, x.to.String(), 1)
	} else if err := o.peer.forwarder.send(newForward(x.id, x.to, x.message)); err != nil {
		if refused, ok := errors.AsType[*refusal](err); !ok || refused.answer.Error == "RESOURCE" {
			return false
		}
		o.drops.Add(drops.Undeliverable, fmt.Sprintf("%s: %v", x.to, err), 1)
	}
	o.journal.Delete(x.entry)
	return true
}
