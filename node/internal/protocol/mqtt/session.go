package mqtt

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// session is the state of a client ID. It outlives a connection by the session expiry interval.
type session struct {
	server  *Server
	name    sessionKey
	queue   broker.Queue
	account *budget.Account
	// idleAccount is charged for subscriptions, and account for traffic.
	idleAccount *budget.Account
	main        *subscription // the one consumer for all bound filters, so that overlapping filters deliver one copy
	record      sessionRecord
	// restored holds the bindings of main as they were at the restart, for messages queued before it. It does not
	// change after Restore.
	restored map[string]*subscription

	// Only the connection that owns the session accesses these fields.
	expiry   uint32 // seconds
	received map[uint16]receivedPacket

	filtersMu sync.Mutex // held to change filters, and by other goroutines to read them
	filters   map[string]*subscription
	bindings  map[string]*subscription // of main, by canonical filter

	mu         sync.Mutex
	connection *connection // nil while the client is offline
	ended      bool
	flights    map[uint16]*flight     // keyed by packet identifier
	order      []*flight              // in-flight QoS 1 and 2 deliveries, oldest first
	parked     []*flight              // deliveries that wait until the client can accept more
	leaving    map[*subscription]bool // ended subscriptions that still have unsettled deliveries
	quota      int                    // how many more QoS 1 and 2 deliveries the client accepts
	backlog    int                    // payload bytes queued in the connection's writer
	last       uint16                 // the last packet identifier assigned
	timers     []*time.Timer          // session expiry and will delay, while the client is offline
	will       *will                  // nil if there is none, or it was published
	released   chan struct{}          // closed once end has released everything
}

// newSession returns a session without a connection. entry is nil unless it is being restored.
func newSession(server *Server, name sessionKey, expiry uint32, entry *journal.Entry) (_ *session, err error) {
	s := &session{
		server: server, name: name, expiry: expiry, account: server.Budget.Account(budget.Buffers),
		idleAccount: server.Budget.Account(budget.Clients),
		released:    make(chan struct{}), flights: map[uint16]*flight{}, received: map[uint16]receivedPacket{},
		filters: map[string]*subscription{}, bindings: map[string]*subscription{},
	}
	if expiry > 0 || entry != nil {
		admission := server.Broker.Local().Admission()
		s.record = sessionRecord{journal: admission.Journal(), admission: admission, entry: entry}
	}
	if entry == nil {
		if _, err := s.record.admit(name, len(name.user)+len(name.client)); err != nil {
			return nil, err
		}
	}
	settings := server.Resolver.Settings("")
	settings.PerBinding = true
	settings.Transient = expiry == 0
	if s.queue, err = server.Broker.Subscription(name.queueID(), settings); err != nil {
		return nil, err
	}
	s.main = &subscription{session: s, queue: s.queue}
	s.main.options.Store(&packets.Subscription{Qos: 2})
	if s.main.consumer, err = s.queue.Consume(s.main, broker.ConsumerOptions{}); err != nil {
		s.queue.Delete()
		return nil, err
	}
	s.main.consumer.Suspend()
	return s, nil
}

// subscriptionOf returns the filter that a binding of main stands for.
func (s *session) subscriptionOf(b *broker.Binding) *subscription {
	if sub, ok := b.Data.(*subscription); ok {
		return sub
	}
	if sub := s.restored[b.Filter]; sub != nil {
		return sub
	}
	removed := &subscription{session: s}
	removed.to.Form = s.server.formOf(plainFilter)
	removed.options.Store(s.main.options.Load())
	return removed
}

// resume starts deliveries to a new connection. It resends the in-flight messages before the queued ones
// [MQTT-4.4.0-1].
func (s *session) resume(c *connection) {
	s.main.consumer.Resume(s.main) // no credit yet, but settlements take effect from here on
	s.mu.Lock()
	var again []*flight
	s.order = slices.DeleteFunc(s.order, func(f *flight) bool {
		if !f.released {
			again = append(again, f)
		}
		return !f.released
	})
	s.parked = append(again, s.parked...)
	s.quota = int(c.receiveMaximum) - len(s.order)
	for _, f := range s.order {
		c.acknowledge(packets.Pubrel, f.id, packets.CodeSuccess)
	}
	credit := window - len(s.parked)
	s.unpark()
	s.mu.Unlock()
	s.main.consumer.Grant(credit)
	for _, sub := range s.filters {
		if sub.consumer == nil && !sub.bound() {
			if err := sub.open(c); err == nil {
				sub.consumer.Grant(window)
			} else if sub.to.Host != "" && errors.Is(err, broker.ErrAway) {
				c.source.Stop(fmt.Errorf("%w: %v", packets.ErrServerBusy, err)) // the client's reconnect tries again
				return
			} else if s.server.Logger != nil {
				s.server.Logger.Warn("cannot resume an MQTT subscription",
					"client", s.name.client, "filter", sub.options.Load().Filter, "error", err)
			}
		}
	}
}

// suspend detaches the session from a connection that has ended. Deliveries from queues and shared subscriptions go
// back to the broker, and the session's own unwritten QoS 0 messages are dropped.
func (s *session) suspend(c *connection) {
	c.writer.Close() // first, so that written QoS 0 messages are settled and not redelivered
	s.main.consumer.Suspend()
	// Once s.connection is nil, another goroutine may call end. Holding filtersMu makes end wait for this cleanup.
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	s.mu.Lock()
	s.connection = nil
	s.backlog = 0
	leaving := s.leaving
	s.leaving = nil
	s.mu.Unlock()
	for _, sub := range s.filters {
		sub.close()
	}
	for sub := range leaving {
		sub.close()
	}
	s.abandon()
	var lost []*flight // unwritten QoS 0 deliveries, which may be lost
	for _, o := range c.writer.Left() {
		if o.flight != nil && o.flight.qos == 0 {
			lost = append(lost, o.flight)
		}
	}
	s.mu.Lock()
	for _, f := range s.order {
		f.sent = true // it may have reached the client
	}
	s.parked = slices.DeleteFunc(s.parked, func(f *flight) bool {
		if f.qos == 0 {
			lost = append(lost, f)
		}
		return f.qos == 0
	})
	s.mu.Unlock()
	for _, f := range lost {
		if f.subscription == s.main { // the others went back to their queues
			s.server.Drops.Add(drops.Offline, f.delivery.Message.To.String(), 1)
		}
		f.delivery.Accept()
	}
}

// keepOffline keeps the offline session until its expiry interval has passed since disconnected. The will is published
// after its delay or when the session ends, whichever comes first.
func (s *session) keepOffline(w *will, disconnected time.Time) {
	s.record.session(s.name, s.expiry, disconnected)
	away := max(s.server.Broker.Local().Admission().Clock.Since(disconnected), 0)
	expiry := time.Duration(s.expiry)*time.Second - away
	delay := w.delay() - away
	s.mu.Lock()
	s.will = w
	s.mu.Unlock()
	if expiry <= 0 || s.record.journal.Err() != nil {
		s.end()
		return
	}
	if delay <= 0 {
		s.publishWill()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return
	}
	s.timers = append(s.timers, time.AfterFunc(expiry, s.end))
	if s.will != nil {
		s.timers = append(s.timers, time.AfterFunc(delay, s.publishWill))
	}
}

// publishWill publishes the will, unless the client has reconnected or the will was already published.
func (s *session) publishWill() {
	s.mu.Lock()
	will := s.will
	s.will = nil
	s.mu.Unlock()
	will.publish()
}

// claim assigns the session to a connection and discards a pending will. It returns false if the session has ended.
func (s *session) claim(c *connection) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	s.stopTimers()
	s.will.discard()
	s.connection = c
	s.will = nil
	return true
}

func (s *session) stopTimers() {
	for _, t := range s.timers {
		t.Stop()
	}
	s.timers = nil
}

// end deletes the session with its subscriptions and messages, and publishes a pending will. It does nothing while a
// client is connected.
func (s *session) end() {
	s.mu.Lock()
	if s.connection != nil {
		s.mu.Unlock()
		return
	}
	before := s.ended
	s.ended = true
	s.record.erase(s)
	s.stopTimers()
	s.mu.Unlock()
	if before {
		<-s.released
		return
	}
	s.filtersMu.Lock()
	for filter := range s.filters {
		s.remove(filter)
	}
	s.filtersMu.Unlock()
	s.account.Close()
	s.idleAccount.Close()
	s.main.consumer.Close()
	s.queue.Delete()
	s.server.mu.Lock()
	delete(s.server.sessions, s.name)
	s.server.mu.Unlock()
	close(s.released)
	s.publishWill()
}
