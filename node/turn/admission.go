package turn

import (
	"net"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
)

// authenticate is a turn.AuthHandler. pion/turn then checks the request against the key.
func (s *Server) authenticate(r *turn.RequestAttributes) (user string, key []byte, ok bool) {
	user, key, refusal := s.secret.authenticate(r)
	if refusal == "" && !s.isActive(user) {
		refusal = refusedLoginEnded
	}
	if refusal != "" && r.Method == stun.MethodAllocate {
		s.usage.refused(refusal, r.SrcAddr, user)
	}
	return user, key, refusal == ""
}

// isActive reports whether the user may make the current request. A client that closes has often left its node before
// it releases its allocations, so a release needs no login.
func (s *Server) isActive(user string) bool {
	return s.users == nil || s.users.Active(user) || s.listener.current.Load().isRelease()
}

// authenticated is called with the result of checking a request against the key from authenticate.
func (s *Server) authenticated(client, _ net.Addr, _, name, _, method string, ok bool) {
	if !ok && method == stun.MethodAllocate.String() {
		_, user, _ := readName(name)
		s.usage.refused(refusedCredentials, client, user)
	}
}

// mayAllocate is a turn.QuotaHandler.
func (s *Server) mayAllocate(user, _ string, client net.Addr) bool {
	refusal := s.quota.check(user, client)
	if refusal != "" {
		s.usage.refused(refusal, client, user)
	}
	return refusal == ""
}

func (s *Server) created(client, _ net.Addr, _, user, _ string, relayed net.Addr, _ int) {
	s.listener.keepSource()
	s.quota.count(user, client, 1)
	s.usage.allocated(client, user, relayed)
}

func (s *Server) deleted(client, _ net.Addr, _, user, _ string) {
	s.listener.forgetSource(client)
	s.quota.count(user, client, -1)
	s.usage.released()
}
