package auth

import (
	"container/list"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/clientid"
)

const (
	// SpareSockets are accepted beyond limits.connections, so that a client can be told why it is refused.
	SpareSockets = 1024

	pendingGrace = 5 * time.Second // time that a client has to log in, however many share its address
	pendingBurst = 16              // at most this multiple of limits.pendingLogins may be pending at once
)

// A PendingSocket is a socket that has not logged in. Its methods do nothing on nil, which stands for an exempt socket.
type PendingSocket struct {
	table  *pendingTable
	client Client

	// Guarded by pendingTable.mu.
	source   *pendingSource // nil after Done or Accept
	close    func()         // nil once it was called
	accepted bool           // it counts in pendingTable.accepted
	since    time.Time
	place    *list.Element // in source.idle; nil while the socket is busy
}

// A pendingTable limits the pending sockets of each IP address. A fixed count would refuse honest clients that
// reconnect together from behind one NAT or load balancer, so sockets beyond the limit only get less time to log in.
type pendingTable struct {
	auth *Authenticator

	mu       sync.Mutex
	sources  map[string]*pendingSource
	remotes  map[string][]*PendingSocket // by host:port, which is all that a login knows of its socket
	accepted int                         // open sockets that Accept has released
}

type pendingSource struct {
	name    string
	count   int
	closing int       // how many of the counted sockets were told to close
	idle    list.List // of *PendingSocket, longest idle first
	timer   *time.Timer
}

// AwaitLogin counts a socket against limits.pendingLogins until a login with the same remote address succeeds, or Done
// is called. If the IP address has too many pending sockets, close is called in its own goroutine: either after the
// grace period, or at once, in which case ok is false.
func (a *Authenticator) AwaitLogin(protocol, remote string, close func()) (s *PendingSocket, ok bool) {
	if a.exempt(remote) {
		return nil, true
	}
	t := &a.pending
	name := clientid.Source(remote)
	ceiling := a.pendingCeiling()
	s = &PendingSocket{table: t, client: Client{Protocol: protocol, Remote: remote}, close: close}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sources[name] == nil {
		t.sources[name] = &pendingSource{name: name}
	}
	s.source = t.sources[name]
	if s.source.count >= ceiling {
		t.limitReached(s.client)
		go close()
		return nil, false
	}
	s.source.count++
	t.remotes[remote] = append(t.remotes[remote], s)
	t.setBusy(s, false)
	return s, true
}

// exempt is true for trusted proxies, and for connections that the node made itself, which have no IP address.
func (a *Authenticator) exempt(remote string) bool {
	at, err := netip.ParseAddrPort(remote)
	return err != nil ||
		slices.ContainsFunc(a.options.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(at.Addr().Unmap()) })
}

// pendingCeiling returns the hard limit on the pending sockets of one address. A burst beyond limits.pendingLogins
// leaves half of the free sockets to other addresses.
func (a *Authenticator) pendingCeiling() int {
	limits := &a.rules.Load().limits
	a.mu.Lock()
	defer a.mu.Unlock()
	free := limits.Connections + SpareSockets - a.connections
	return max(limits.PendingLogins, min(pendingBurst*limits.PendingLogins, free/2))
}

// SetBusy records whether the socket is waiting for the node. A busy socket is counted but not closed.
func (s *PendingSocket) SetBusy(busy bool) {
	if s != nil {
		s.table.mu.Lock()
		defer s.table.mu.Unlock()
		s.table.setBusy(s, busy)
	}
}

// Done stops counting the socket. Further calls do nothing.
func (s *PendingSocket) Done() {
	if s == nil {
		return
	}
	t := s.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.accepted {
		s.accepted = false
		t.accepted--
	}
	t.remove(s)
}

// Pending returns the socket with this remote address if it has not logged in, and nil otherwise.
func (a *Authenticator) Pending(remote string) *PendingSocket {
	a.pending.mu.Lock()
	defer a.pending.mu.Unlock()
	if sockets := a.pending.remotes[remote]; len(sockets) > 0 {
		return sockets[len(sockets)-1]
	}
	return nil
}

// Accept stops counting an HTTP socket whose caller has logged in. Done must follow when it closes. All sockets of one
// caller count as one connection, so no other limit keeps them from taking every socket. Beyond half of those, a socket
// therefore stays pending.
func (s *PendingSocket) Accept() {
	if s == nil {
		return
	}
	t := s.table
	limit := (t.auth.rules.Load().limits.Connections + SpareSockets) / 2
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.source != nil && t.accepted < limit {
		s.accepted = true
		t.accepted++
		t.remove(s)
	}
}

// remove takes a socket out of the count of its address. mu is held.
func (t *pendingTable) remove(s *PendingSocket) {
	source := s.source
	remote := s.client.Remote
	if source == nil {
		return
	}
	t.setBusy(s, true)
	s.source = nil
	if s.close == nil {
		source.closing--
	}
	t.remotes[remote] = slices.DeleteFunc(t.remotes[remote], func(socket *PendingSocket) bool { return socket == s })
	if len(t.remotes[remote]) == 0 {
		delete(t.remotes, remote)
	}
	source.count--
	if source.count == 0 {
		delete(t.sources, source.name)
	}
}

// whileChecking runs a login and marks its socket busy meanwhile, because hashing passcodes can take longer than the
// grace period.
func (t *pendingTable) whileChecking(remote string, login func() (*Login, error)) (*Login, error) {
	t.mu.Lock()
	sockets := slices.Clone(t.remotes[remote])
	for _, s := range sockets {
		t.setBusy(s, true)
	}
	t.mu.Unlock()
	l, err := login()
	for _, s := range sockets {
		if err == nil {
			s.Done()
		} else {
			s.SetBusy(false)
		}
	}
	return l, err
}

// setBusy starts a new grace period if the socket becomes idle. mu is held.
func (t *pendingTable) setBusy(s *PendingSocket, busy bool) {
	switch {
	case s.source == nil || s.close == nil || busy == (s.place == nil):
	case busy:
		s.source.idle.Remove(s.place)
		s.place = nil
	default:
		s.since = time.Now()
		s.place = s.source.idle.PushBack(s)
		t.closeExcess(s.source)
	}
}

// closeExcess closes sockets beyond the limit as their grace periods end. mu is held.
func (t *pendingTable) closeExcess(source *pendingSource) {
	limit := t.auth.rules.Load().limits.PendingLogins
	for source.timer == nil && source.count-source.closing > limit && source.idle.Len() > 0 {
		oldest := source.idle.Front().Value.(*PendingSocket)
		if left := pendingGrace - time.Since(oldest.since); left > 0 {
			source.timer = time.AfterFunc(left, func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				source.timer = nil
				t.closeExcess(source)
			})
			return
		}
		t.setBusy(oldest, true)
		t.limitReached(oldest.client)
		go oldest.close()
		oldest.close = nil
		source.closing++
	}
}

func (t *pendingTable) limitReached(c Client) {
	t.auth.observer.LimitReached(c, &LimitError{"limits.pendingLogins", t.auth.rules.Load().limits.PendingLogins})
}
