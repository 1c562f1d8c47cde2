package native

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/dedupheader"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// runEpoch returns a random number that identifies this run of the service. Peers use it to keep pipelined sends in
// order across a restart.
func (s *Service) runEpoch() uint64 {
	if s.epoch.Load() == 0 {
		s.epoch.CompareAndSwap(0, newEpoch())
	}
	return s.epoch.Load()
}

// newEpoch returns a random non-zero number that leaves room to count up within JavaScript's safe integers.
func newEpoch() uint64 { return 1 + rand.Uint64N(1<<52) }

func (r *request) confirm(at string, err error) {
	switch {
	case errors.Is(err, journal.ErrStopped): // only the next queue owner knows the result
	case err != nil:
		r.refuse(err)
	case r.call != nil:
		r.call.noteSent()
	case !r.Posted:
		r.responder.Reply(200, message.DestinationAnswer{At: at, Epoch: r.service.runEpoch()})
	}
}

func (r *request) send(to destinations.Resolution) {
	if r.Run != 0 && r.Run != r.service.runEpoch() {
		r.refuse(errStaleEpoch)
		return
	}
	r.store(to, r.confirm)
}

// store sends the request's message, unless it repeats an earlier request.
func (r *request) store(to destinations.Resolution, confirm sendResult) {
	put := func(done sendResult) {
		r.call.noteSending()
		r.admit(to, done)
	}
	if r.ID == "" || len(r.ID) > maxRequestID {
		put(confirm)
		return
	}
	id := r.runtime.ID() + " " + r.ID
	size := max(r.size, r.batchSize)
	if r.service.ids == nil || to.Temporary {
		r.service.sends.once(id, size, put, confirm)
	} else if key := keyOf(id); r.service.ids.storedEarlier(key) {
		confirm(to.Destination.String(), nil)
	} else {
		r.service.sends.once(id, size, func(done sendResult) { put(r.storeID(to, key, done)) }, confirm)
	}
}

// marksRepeats reports whether subscribers can be told that a send may be a repeat.
func marksRepeats(r *request, to destinations.Resolution) bool {
	return r.Try > 0 && to.Host == "" && to.Routing == address.Multicast && to.Queue == ""
}

// storeID arranges for the request's ID to be stored with its message, unless that is a publish which stores nothing. It
// returns a wrapper of done that deletes the ID again if a peer node refuses the message.
func (r *request) storeID(to destinations.Resolution, key requestKey, done sendResult) sendResult {
	var entry *journal.Entry
	ids := r.service.ids
	before := ids.journal.Writes()
	r.record = func() {
		// A write of another sender costs only a needless ID.
		if !marksRepeats(r, to) || ids.journal.Writes() != before {
			entry = ids.add(key)
		}
	}
	return func(at string, err error) {
		if err != nil && !errors.Is(err, journal.ErrStopped) {
			ids.journal.Delete(entry)
		}
		done(at, err)
	}
}

// put commits the message without waiting. If retry is set and the address was deleted after it was resolved, put
// resolves it once more. If the send may wait for room, put returns the refusal and does not call done.
func (r *request) put(to destinations.Resolution, retry bool, done sendResult) (full error) {
	m, err := r.message()
	if err != nil {
		done("", err)
		return nil
	}
	m.To = to.Destination
	m.Mandatory = to.Adopted
	m.Repeated = r.Try > 1 && marksRepeats(r, to)
	r.service.Broker.Commit(broker.Batch{Sends: []*broker.Message{m}, Record: r.record}, func(err error) {
		if err != nil && r.mayWait() && backpressure.CanWait(err) {
			r.full = err // a local queue refuses before Commit returns
		} else if !retry || !errors.Is(err, broker.ErrNoAddress) {
			done(m.To.String(), err)
		} else if again, err := r.resolve(r.At, destinations.Send); err != nil {
			done("", err)
		} else if full := r.put(again, false, done); full != nil {
			r.full = full
		}
	})
	if r.full != nil {
		full, r.full = r.full, nil
	}
	return full
}

func (r *request) message() (*broker.Message, error) {
	user := r.login.User()
	properties := r.Properties
	for _, h := range properties.Headers {
		if dedupheader.Is(h[0]) && r.Transit == nil { // a peer node has judged what it forwards
			return nil, dedupheader.Refusal(h[0])
		}
	}
	var err error
	if r.call != nil {
		properties.ReplyTo = r.call.answers.replyTo
	} else if r.ReplyTo != "" {
		reply := destinations.Request{Transport: destinations.Native, Name: r.ReplyTo, User: user}
		if properties.ReplyTo, err = r.service.Resolver.ReplyTo(reply); err != nil {
			return nil, err
		}
	}
	m, err := nativewire.Message(&properties, r.body, user.ID())
	if err != nil {
		return nil, err
	}
	m.Origin = r.runtime.String()
	m.Info = user.Details()
	m.TraceState = r.traceState
	m.Expires = nativewire.Expiry(r.TTL)
	if !r.heldAt.IsZero() && !m.Expires.IsZero() {
		m.Expires = m.Expires.Add(-time.Since(r.heldAt))
	}
	m.DeliverAt = broker.DeliveryTime(r.Delay)
	return m, nil
}
