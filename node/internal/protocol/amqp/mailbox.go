package amqp

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

// A network write costs as much as handling several messages. While a producer sends in bulk, its messages to each
// consumer are therefore coalesced into fewer writes. Other producers' messages are written immediately.
const (
	bulkMessages  = 64  // messages that must arrive together to count as bulk
	coalesceCount = 128 // queued events at which coalescing ends early
	coalesceDelay = 2 * time.Millisecond
)

// An event is a delivery for a link, or a function to run under the connection's lock.
type event struct {
	link     *consumerLink
	delivery *broker.Delivery
	run      func()
}

// A mailbox passes events to a connection in order, without blocking the sender, which may hold a queue's lock.
type mailbox struct {
	wakeup chan struct{}

	mu     sync.Mutex
	events []event
	spare  []event
	awake  bool        // the writer was woken for these events
	timer  *time.Timer // wakes the writer for coalesced events
}

// put adds an event. With coalesce, the writer is not woken until more have come or coalesceDelay has passed.
func (m *mailbox) put(e event, coalesce bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, e)
	switch {
	case m.awake:
	case !coalesce || len(m.events) >= coalesceCount:
		m.awake = true
		m.wake()
	case m.timer == nil:
		m.timer = time.AfterFunc(coalesceDelay, m.wake)
	case len(m.events) == 1:
		m.timer.Reset(coalesceDelay)
	}
}

func (m *mailbox) post(run func()) { m.put(event{run: run}, false) }

// flush ends the delay of coalesced events.
func (m *mailbox) flush() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.events) > 0 {
		m.wake()
	}
}

func (m *mailbox) wake() {
	select {
	case m.wakeup <- struct{}{}:
	default:
	}
}

// dispatch handles the queued events. The caller must hold connection.mu.
func (m *mailbox) dispatch() {
	m.mu.Lock()
	events := m.events
	m.events = m.spare[:0]
	m.spare = events
	m.awake = false
	if m.timer != nil && len(events) > 0 {
		m.timer.Stop()
	}
	m.mu.Unlock()
	for _, e := range events {
		if e.run != nil {
			e.run()
		} else {
			e.link.enqueue(e.delivery)
		}
	}
	clear(events)
}
