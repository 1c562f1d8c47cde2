package native

import (
	"encoding/json"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/message"
)

// tooLargeReason returns why a delivery is too large for the protocol, or "" if it fits. mu is held.
func (s *sessionSender) tooLargeReason(d *broker.Delivery) string {
	if nativewire.MaxSize(d.Message) <= maxEncoded {
		return ""
	}
	t := transmission{number: s.number + 1}
	if s.cons.recalls && d.Message.Group != "" {
		t.follows = s.number // an upper bound, which is enough for the size
	}
	return sizeProblem(len(s.head(t, d)) + len(d.Message.Body))
}

func sizeProblem(size int) string {
	if size > maxEncoded {
		return oversize.Reason(size, "the JavaScript and Go clients' limit", maxEncoded)
	}
	return ""
}

// A transmission is one attempt to send a delivery.
type transmission struct {
	number, follows uint64
	repeat          bool // the client may have got an earlier one
}

// transmit hands a delivery to the runtime. It returns false if the runtime or the memory budget has no room for the
// delivery. mu is held.
func (s *sessionSender) transmit(t transmission, d *broker.Delivery) bool {
	service := s.cons.service
	body := d.Message.Body
	if s.pull != nil && s.cons.transit.memory.Load() > pullTransit {
		return false
	}
	size := nativewire.Size(d.Message)
	reserved := s.cons.transit.reserveMemory(size)
	if !reserved {
		return false
	}
	head := s.head(t, d)
	encoded := len(head) + len(body)
	reserved = s.cons.transit.reserveLane(encoded)
	if !reserved {
		s.cons.transit.releaseMemory(size)
		return false
	}
	d.Seen()
	lazy := s.mayBeLazy(d)
	// A small job needs no task for its receipt: only the accept counts, and that sends whatever waits for room.
	followed := !lazy || !s.cons.hasJobs()
	if followed {
		s.outage.inFlight++
	}
	s.postWhenStored(append(head, body...), lazy, func(err error) {
		s.cons.transit.releaseMemory(size)
		s.cons.transit.releaseLane(encoded)
		if followed {
			service.tasks.Add(outcomeQueue, 0, func() { s.transmitted(t, err) })
		} else if err != nil {
			s.Ended(err)
		}
	})
	return true
}

// outcomeQueue is the task queue for the outcomes of all clients' deliveries, so that a fan-out needs one goroutine.
const outcomeQueue = "outcomes"

// transmitted handles the runtime's outcome for a delivery.
func (s *sessionSender) transmitted(t transmission, err error) {
	lost := s.noteOutcome(t, err)
	if lost {
		s.Ended(err)
	} else if err == nil && s.receipts != noReceipts {
		s.acceptByReceipt(t.number)
	}
	s.retry()
}

// postWhenStored posts a delivery. A durable node first waits until it has stored the message and the fact of its
// delivery.
func (s *sessionSender) postWhenStored(value []byte, lazy bool, done func(error)) {
	s.cons.service.afterSync(func(err error) {
		if err != nil {
			done(err)
		} else {
			s.post(value, lazy, done)
		}
	})
}

func (s *sessionSender) post(value []byte, lazy bool, done func(error)) {
	cons := s.cons
	cons.service.Runtime.Deliver(services.Delivery{
		To: cons.address, Lane: laneNames[cons.lane], Value: value, Lazy: lazy, Done: done,
	})
}

// head returns the JSON line that precedes the body of a delivery.
func (s *sessionSender) head(t transmission, d *broker.Delivery) []byte {
	m := d.Message
	p := nativewire.Properties(d.Message)
	if s.pull != nil {
		p.Transit = nativewire.Transit(m, d.Attempt)
	}
	head, err := json.Marshal(message.DestinationDelivery{
		Delivery: t.number, Epoch: s.cons.epoch, From: m.To.String(), User: m.User, Redelivered: d.Again || t.repeat,
		Info:       []byte(m.Info),
		Properties: p, Follows: t.follows, Receipt: s.receipts != noReceipts, LeaseEnd: s.leaseEnd(),
		Revision: s.marks[t.number], Expires: s.cons.expiry.expiryOf(m),
		Retains: m.Retain && s.cons.notesRetained.Load(),
	})
	if err != nil {
		panic("native: cannot encode a delivery: " + err.Error())
	}
	return append(head, '\n')
}
