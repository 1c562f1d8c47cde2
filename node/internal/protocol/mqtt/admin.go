package mqtt

import (
	"maps"
	"net"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// Owns reports whether a subscription of the broker is an MQTT session or shared subscription.
func (s *Server) Owns(id broker.ID) bool {
	return id.Protocol == destinations.MQTT || id.Protocol == shareProtocol
}

// DeleteSubscription ends a session as if it had expired, or removes all members from a shared subscription. It fails
// with broker.ErrInUse while one of the clients is connected. Ending a session may delete its shared subscriptions, so
// DeleteSubscription first calls allow with the topic of each, and stops at an error. The caller checks the permission
// for the subscription that id names.
func (s *Server) DeleteSubscription(id broker.ID, allow func(topic string) error) error {
	if id.Protocol == shareProtocol {
		return s.deleteShare(id)
	}
	name := sessionKey{id.User, id.Owner}
	release, ok := s.holdOffline(name)
	if !ok {
		return broker.ErrInUse
	}
	defer release()
	s.mu.Lock()
	sess := s.sessions[name]
	s.mu.Unlock()
	if sess == nil {
		return broker.ErrNoAddress
	}
	for _, group := range sess.groups() {
		if err := allow(group.Name); err != nil {
			return err
		}
	}
	sess.end()
	return nil
}

func (s *Server) deleteShare(id broker.ID) error {
	s.mu.Lock()
	members := slices.Collect(maps.Values(s.sessions))
	s.mu.Unlock()
	members = slices.DeleteFunc(members, func(sess *session) bool { return !slices.Contains(sess.groups(), id) })
	if len(members) == 0 {
		return broker.ErrNoAddress
	}
	for _, sess := range members {
		release, ok := s.holdOffline(sess.name)
		if !ok {
			return broker.ErrInUse
		}
		defer release() // all members stay offline until all have left
	}
	for _, sess := range members {
		sess.leaveGroup(id)
	}
	return nil
}

// holdOffline reserves a client ID with a placeholder connection. It fails if a connection already has the ID. A client
// that connects with the ID blocks until release is called.
func (s *Server) holdOffline(name sessionKey) (release func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connections[name] != nil {
		return nil, false
	}
	placeholder, _ := net.Pipe() // a client that takes over the ID stops this connection
	c := &connection{source: inbound.NewReader(placeholder), gone: make(chan struct{})}
	if s.connections == nil {
		s.connections = map[sessionKey]*connection{}
	}
	s.connections[name] = c
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.connections[name] == c {
			delete(s.connections, name)
		}
		close(c.gone)
	}, true
}

// groups returns the shared subscriptions that the session is in.
func (s *session) groups() (ids []broker.ID) {
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	for _, sub := range s.filters {
		if sub.shared != (broker.ID{}) {
			ids = append(ids, sub.shared)
		}
	}
	return ids
}

func (s *session) leaveGroup(id broker.ID) {
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	for filter, sub := range s.filters {
		if sub.shared == id {
			s.remove(filter)
		}
	}
}
