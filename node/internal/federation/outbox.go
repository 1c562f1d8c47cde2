package federation

import (
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/wallclock"
	"github.com/hyroute/hyroute/runtime/address"
)

// AppendTo implements journal.Value.
func (fw *forward) AppendTo(b []byte) []byte {
	return broker.Encoded{Message: fw.message}.AppendTo(journal.Encoder(b).Strings(fw.id).Destination(fw.to))
}

// recoverForwards returns the messages that were waiting for peers when the node stopped, by host and in order.
func recoverForwards(j *journal.Journal, clock *wallclock.Clock) map[string][]*forward {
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
		m.Message.Expires = clock.Expiry(m.Message.Expires, m.Message.Arrival())
		fw := newForward(id, to, m.Message)
		fw.entry = e
		byHost[to.Host] = append(byHost[to.Host], fw)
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
func (o *outbox) add(fw *forward, record func(), done func(error)) error {
	if resent := o.resent[withoutParameters(fw.to)]; resent != nil {
		select {
		case <-resent:
		case <-time.After(answerTimeout):
			return fmt.Errorf("%w: messages from before the restart still wait for %s", broker.ErrAway, fw.to)
		}
	}
	f := o.peer.forwarder
	if err := f.reserve(fw); err != nil {
		return err
	}
	o.journal.Begin()
	defer o.journal.Release()
	ticket, err := o.admission.Admit(journal.Request{QuotaKey: journal.QuotaKey{User: fw.message.User}, Disk: fw.size})
	if err != nil {
		f.release(fw)
		return err
	}
	fw.entry = ticket.AddValue(journal.Forward, fw)
	if record != nil {
		record()
	}
	fw.done = func(err error) { o.finish(fw, err, done) }
	o.journal.AfterSync(func(err error) {
		if err == nil {
			f.push(fw)
			return
		}
		f.release(fw)
		done(fmt.Errorf("%w: %w", broker.ErrDoubt, err))
	})
	return nil
}

func (o *outbox) finish(fw *forward, err error, done func(error)) {
	if errors.Is(err, broker.ErrAway) && o.peer.left.Load() { // the message stays stored, and is sent after a restart
		done(fmt.Errorf("%w: %w", broker.ErrDoubt, journal.ErrStopped))
		return
	}
	o.journal.Hold() // after a failure, done deletes what record stored
	defer o.journal.Release()
	o.journal.Delete(fw.entry)
	done(err)
}

// resend forwards the recovered messages in the background. Each destination has its own goroutine, so a full queue
// delays only its own messages.
func (o *outbox) resend(recovered []*forward) {
	byDestination := map[address.Destination][]*forward{}
	for _, fw := range recovered {
		o.peer.budget.Charge(budget.Buffers, fw.size)
		key := withoutParameters(fw.to)
		byDestination[key] = append(byDestination[key], fw)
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
	for i, fw := range recovered {
		for !o.peer.left.Load() {
			finished := o.try(fw)
			if finished {
				break
			}
			running := o.peer.pause()
			if !running {
				break
			}
		}
		o.peer.budget.Release(budget.Buffers, fw.size)
		recovered[i] = nil
	}
}

// try makes one attempt to forward a recovered message, and reports whether the message was accepted or dropped. It
// returns false if the peer is down or full: the sender cannot be told of a failure, so the message must be retried.
func (o *outbox) try(fw *forward) bool {
	if expires := fw.message.Expires; !expires.IsZero() && time.Now().After(expires) {
		o.drops.Add(drops.Expired, fw.to.String(), 1)
	} else if err := o.peer.forwarder.send(newForward(fw.id, fw.to, fw.message)); err != nil {
		if refused, ok := errors.AsType[*peerError](err); !ok || refused.answer.Error == "RESOURCE" {
			return false
		}
		o.drops.Add(drops.Undeliverable, fmt.Sprintf("%s: %v", fw.to, err), 1)
	}
	o.journal.Delete(fw.entry)
	return true
}
