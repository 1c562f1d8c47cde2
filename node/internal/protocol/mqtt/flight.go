package mqtt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// flight is an unsettled delivery to the client, either in flight or waiting to be sent.
type flight struct {
	delivery     *broker.Delivery
	subscription *subscription
	consumer     broker.Consumer
	qos          uint8
	id           uint16 // packet identifier; 0 until it is first sent, and for QoS 0
	sent         bool   // may have been sent on an earlier connection, so a repeat sets DUP
	entry        *journal.Entry
	omitted      drops.Reason // why appendPublish skipped the message; empty if it did not
	excess       string       // with drops.TooLarge: the explanation to give the broker
	released     bool         // QoS 2: PUBREC has arrived, and PUBCOMP is awaited
}

// settle tells the broker the result, given the reason code and string of the client's answer.
func (f *flight) settle(code byte, text string) {
	if code < packets.ErrUnspecifiedError.Code {
		f.delivery.Accept()
		return
	}
	f.delivery.Explain(strings.TrimSuffix(fmt.Sprintf("MQTT reason code 0x%02x: %s", code, text), ": "))
	f.delivery.Reject()
}

// sendOrPark sends a delivery, or parks it until the client can accept it.
func (s *session) sendOrPark(f *flight) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.subscription.held++
	if len(s.parked) == 0 && s.canSend(f) {
		s.put(f)
		return
	}
	s.parked = append(s.parked, f)
	s.unpark()
}

// canSend reports whether f can be sent immediately. Unwritten output is limited to about maxBacklog bytes, so that it
// does not delay a PINGRESP for long. The caller holds s.mu.
func (s *session) canSend(f *flight) bool {
	return s.connection != nil && s.backlog < maxBacklog && (f.qos == 0 || s.quota > 0)
}

func (s *session) put(f *flight) {
	if f.qos > 0 {
		s.narrowForBridge(f)
		s.quota--
		if f.id == 0 {
			f.id = s.newID()
			s.flights[f.id] = f
			s.record.sent(f, f.subscription == s.main)
		}
		s.order = append(s.order, f)
	}
	s.backlog += len(f.delivery.Message.Body)
	s.connection.writer.Put(outgoing{flight: f})
}

// unpark sends as many parked deliveries as the client can accept. QoS 0 deliveries overtake those that wait for the
// client's Receive Maximum, unless window or more of those are ahead. The caller holds s.mu.
func (s *session) unpark() {
	for passed := 0; passed < min(len(s.parked), window); {
		f := s.parked[passed]
		if !s.canSend(f) {
			passed++
			continue
		}
		s.put(f)
		copy(s.parked[1:], s.parked[:passed])
		s.parked[0] = nil
		s.parked = s.parked[1:]
	}
}

// wrote subtracts written bytes from the backlog, and sends parked deliveries.
func (s *session) wrote(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog -= bytes
	s.unpark()
}

func (s *session) newID() uint16 {
	for {
		s.last++
		if s.last != 0 && s.flights[s.last] == nil {
			return s.last
		}
	}
}

// expects reports whether an acknowledgement fits the QoS and state of its message. An unknown identifier is tolerated.
func (s *session) expects(p *packets.Packet) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.flights[p.PacketID]
	kind := p.FixedHeader.Type
	return f == nil || (kind == packets.Puback) == (f.qos == 1) && (kind != packets.Pubcomp || f.released)
}

// answered handles PUBACK, PUBREC and PUBCOMP. A message that an MQTT 5 client refuses becomes a dead letter.
func (s *session) answered(c *connection, p *packets.Packet) {
	s.record.journal.Hold() // the identifier and its message change together
	s.mu.Lock()
	f := s.flights[p.PacketID]
	received := p.FixedHeader.Type == packets.Pubrec && p.ReasonCode < packets.ErrUnspecifiedError.Code
	first := f != nil && !f.released
	if f != nil && received {
		// Only the identifier is needed from here on. The message leaves the budget, so it must not be kept.
		released := &flight{qos: f.qos, id: f.id, released: true}
		s.drop(f)
		s.record.released(released)
		s.flights[f.id] = released
		s.order = append(s.order, released)
		s.quota--
	} else if f != nil {
		s.drop(f)
		s.unpark()
	}
	s.mu.Unlock()
	if first {
		f.settle(p.ReasonCode, p.Properties.ReasonString)
	}
	s.record.journal.Release()
	if received {
		code := packets.CodeSuccess
		if f == nil {
			code = packets.ErrPacketIdentifierNotFound
		}
		c.acknowledge(packets.Pubrel, p.PacketID, code)
	}
	if first {
		s.replenish(f)
	}
}

// replenish grants credit for one more delivery after f was settled. If the subscription has ended, it instead closes
// the consumer after the last unsettled delivery.
func (s *session) replenish(f *flight) {
	s.mu.Lock()
	sub := f.subscription
	sub.held--
	leaving := s.leaving[sub]
	if leaving && sub.held == 0 {
		delete(s.leaving, sub)
	}
	last := sub.held == 0
	s.mu.Unlock()
	switch {
	case !leaving:
		f.consumer.Grant(1)
	case last && sub.to.Host != "":
		go f.consumer.Close() // it waits for the peer node
	case last:
		f.consumer.Close()
	}
}

// retire ends a subscription that has its own consumer. The client may still acknowledge the messages that it was sent
// [MQTT-3.10.4-3]. Unsent messages return to the queue.
func (s *session) retire(sub *subscription) {
	sub.consumer.Suspend()
	sub.consumer.Resume(sub) // with no credit
	s.mu.Lock()
	var unsent []*flight
	s.parked = slices.DeleteFunc(s.parked, func(f *flight) bool {
		if f.subscription == sub {
			unsent = append(unsent, f)
		}
		return f.subscription == sub
	})
	sub.held -= len(unsent)
	idle := sub.held == 0
	if !idle {
		if s.leaving == nil {
			s.leaving = map[*subscription]bool{}
		}
		s.leaving[sub] = true
	}
	s.mu.Unlock()
	for _, f := range unsent {
		f.delivery.Return(false)
	}
	if idle {
		sub.consumer.Close()
	}
}

// drop removes a flight and frees its packet identifier. The caller holds s.mu.
func (s *session) drop(f *flight) {
	s.record.journal.Delete(f.entry)
	delete(s.flights, f.id)
	if i := slices.Index(s.order, f); i >= 0 {
		copy(s.order[1:], s.order[:i]) // acknowledgements usually come in order, so i is small
		s.order[0] = nil
		s.order = s.order[1:]
		s.quota++
	} else if i := slices.Index(s.parked, f); i >= 0 {
		s.parked = slices.Delete(s.parked, i, i+1) // the client acknowledges a delivery from its previous connection
	}
}

// abandon forgets the deliveries from queues and shared subscriptions, which go to other consumers after a disconnect.
func (s *session) abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	forget := func(f *flight) bool {
		if f.released || f.subscription == s.main {
			return false
		}
		delete(s.flights, f.id)
		return true
	}
	s.order = slices.DeleteFunc(s.order, forget)
	s.parked = slices.DeleteFunc(s.parked, forget)
	for _, sub := range s.filters {
		sub.held = 0
	}
}
