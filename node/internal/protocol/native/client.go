package native

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// absenceGrace is the grace period after which a disconnected client loses what it cannot keep parked. Most
// broken connections are restored well within it. On a long link it is stretched by the round trips of a reconnect.
const absenceGrace = 5 * time.Second

// maxSilence is the time without a request after which a client's queue consumers end. It covers a client that is
// frozen. Clients that hold messages renew every few seconds, and at least once a minute in a background tab.
const maxSilence = 5 * time.Minute

// client is the state of a runtime that has consumers or temporary addresses. Except for its atomic fields, it is
// changed only in the client's task queue (see Service.tasks).
type client struct {
	runtime     address.Address
	runID       string // identifies the run of the program; a new run inherits nothing from this one
	login       *currentLogin
	consumers   map[string]*consumer
	lanes       clientLanes
	temporaries []temporary
	answers     *answers      // nil until the first call
	silence     *silenceTimer // fires after maxSilence without a request
	end         *lag.Timer    // fires when the client has been away for absenceGrace; nil while it is present
	away        atomic.Bool   // end is set
	departed    bool          // the grace period is over, so only what is parked remains
	replaced    bool          // another run seems to have connected, so only a request of this run ends the absence
	recheck     *recheck

	temporariesEnd *lag.Timer                    // deletes the temporary queues; nil unless they are parked
	isolating      atomic.Pointer[sessionSender] // the consumer that has sent a suspect, if any
	requests       atomic.Uint32                 // counts them, as a sign of life
}

// currentLogin holds a client's latest login, so that the guards of its consumers keep working after a reconnect.
type currentLogin struct{ atomic.Pointer[auth.Login] }

// User implements destinations.Principal.
func (l *currentLogin) User() *destinations.User { return l.Load().User() }

// ConnectionID is that of auth.Login.
func (l *currentLogin) ConnectionID() string { return l.Load().ConnectionID() }

// renew stores a later login of the same user, or the first one of a client that was anonymous. It reports false for
// the login of another user, who must inherit nothing.
func (l *currentLogin) renew(login *auth.Login) bool {
	if user := l.User(); user != nil && user.ID() != login.User().ID() {
		return false
	}
	l.Store(login)
	return true
}

// temporary is an address that is deleted when its client leaves.
type temporary struct {
	address.Destination
	release func() // frees its slot in the subscription limits
}

// subscriptions counts what the subscription limits apply to.
func (c *client) subscriptions() int { return len(c.consumers) + len(c.temporaries) }

// client returns a runtime's state, or nil if it has none.
func (s *Service) client(runtime address.Address) *client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clients[runtime]
}

// currentClient returns the state of a client's current run, and creates it if necessary. It first ends the state of an
// earlier run.
func (s *Service) currentClient(runtime address.Address, runID string, login *auth.Login) *client {
	c := s.client(runtime)
	if c != nil && c.runID == runID {
		return c
	}
	s.leave(c)
	c = &client{runtime: runtime, runID: runID, login: &currentLogin{}, consumers: map[string]*consumer{}}
	c.login.Store(login)
	c.recheck = &recheck{node: s.Runtime, runtime: runtime}
	s.checkPresence(c)
	c.silence = s.afterSilence(runtime, maxSilence, func() { s.schedule(runtime, c.dropShared) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clients == nil {
		s.clients = map[address.Address]*client{}
	}
	s.clients[runtime] = c
	return c
}

// leave ends a client's consumers and deletes its temporary addresses. c may be nil.
func (s *Service) leave(c *client) {
	if c == nil {
		return
	}
	s.mu.Lock()
	if s.clients[c.runtime] == c {
		delete(s.clients, c.runtime)
	}
	s.mu.Unlock()
	c.silence.stop()
	if c.end != nil {
		c.end.Stop()
		c.end = nil
	}
	for _, cons := range c.consumers {
		c.drop(cons)
	}
	c.temporariesEnd.Stop()
	s.deleteTemporaries(c, func(temporary) bool { return true })
	c.lanes.release(s.Budget)
}

func (s *Service) deleteTemporaries(c *client, chosen func(temporary) bool) {
	for _, d := range c.temporaries {
		if chosen(d) {
			s.Broker.Delete(d.Destination)
			d.release()
		}
	}
	c.temporaries = slices.DeleteFunc(c.temporaries, chosen)
}

// Present tells the service whether a runtime is connected. A disconnected runtime gets no more messages from shared
// queues. After a grace period, its non-durable subscriptions and temporary queues are parked, and all else ends.
func (s *Service) Present(runtime string, is bool) {
	url, err := address.Parse(runtime)
	if err != nil || s.ignores(url) {
		return
	}
	s.schedule(url, func() {
		is := is && !(s.isMirror() && s.Runtime.Absent(url)) // a client at another node has left a mirror
		if c := s.client(url); c != nil && is {
			s.returned(c)
		} else if c != nil {
			s.markAbsent(c)
		}
	})
}

// ignores spares each mirror a task for each client of the other nodes. A new client's presence is checked anyway.
func (s *Service) ignores(runtime address.Address) bool {
	return s.isMirror() && s.client(runtime) == nil
}

// returned resumes a client that has connected again, unless it is now another user.
func (s *Service) returned(c *client) {
	login, err := s.Auth.Runtime(c.runtime)
	if err == nil && c.follows(login) {
		s.applyLogin(c, login)
	}
	if s.client(c.runtime) == c {
		s.markPresent(c)
	}
}

// applyLogin puts a client's latest login in force. If that is another user's, the client ends with all that it holds.
func (s *Service) applyLogin(c *client, login *auth.Login) {
	sameUser := c.login.renew(login)
	if !sameUser {
		s.evict(c)
	}
}

// Restarted tells the service that a runtime has connected as a new run does. What the earlier run holds ends with the
// grace period, which its leases may last for, unless a request shows that it is the same run. It does not block.
func (s *Service) Restarted(runtime address.Address) {
	if s.ignores(runtime) {
		return
	}
	s.schedule(runtime, func() {
		if c := s.client(runtime); c != nil {
			c.replaced = true
			s.markAbsent(c)
		}
	})
}

// markAbsent pauses a client's consumers, and starts its grace period.
func (s *Service) markAbsent(c *client) {
	if c.end != nil {
		return
	}
	c.away.Store(true)
	since := time.Now()
	grace := s.Runtime.Progress(c.runtime).Grace(absenceGrace)
	c.end = s.afterGrace(c.runtime, since, grace, func() { s.depart(c, since) })
	for _, cons := range c.consumers {
		cons.sender().pause()
	}
}

// heard records a client's request. runID is empty if the request does not name its run.
func (s *Service) heard(c *client, runID string) {
	c.requests.Add(1)
	if runID == c.runID {
		c.replaced = false
	}
	wasAway := c.end != nil
	s.markPresent(c)
	if wasAway {
		s.checkPresence(c)
	}
}

// checkPresence handles a request that was served after its client had left. No second report of that would come.
func (s *Service) checkPresence(c *client) {
	s.schedule(c.runtime, func() {
		if s.Runtime.Absent(c.runtime) && s.client(c.runtime) == c {
			s.markAbsent(c)
		}
	})
}

// evict is leave for a client that has not asked for it.
func (s *Service) evict(c *client) {
	for _, cons := range c.consumers {
		cons.reading.withdraw()
	}
	s.leave(c)
	c.recheck.request()
}

// schedule appends task to a client's task queue. It does not wait, and the queue's size limit does not apply.
func (s *Service) schedule(runtime address.Address, task func()) {
	s.tasks.Add(runtime.String(), 0, task)
}

// markPresent records that the client is active, and resumes its consumers if it was away.
func (s *Service) markPresent(c *client) {
	c.silence.reset(maxSilence)
	if c.end == nil || c.replaced {
		return
	}
	c.end.Stop()
	c.end = nil
	c.departed = false
	c.away.Store(false)
	s.unparkTemporaries(c)
	c.answers.resume()
	for _, cons := range c.consumers {
		if cons.parked == nil {
			cons.sender().resume(false)
		}
	}
}

// Review checks all clients again after users or their permissions have changed. It removes the clients whose login is
// no longer valid, and closes the consumers that are no longer permitted.
func (s *Service) Review() {
	defer s.Broker.Local().StoreScopes() // for all protocols: the node calls Review after every such change
	s.mu.Lock()
	defer s.mu.Unlock()
	for url, c := range s.clients {
		if login, err := s.Auth.Runtime(url); err == nil && c.follows(login) {
			c.login.renew(login) // takes effect at once, however long the client's task queue is
		}
		s.schedule(url, func() { s.review(c) })
	}
}

// follows reports whether a login applies to the client. One that is away counts as anonymous once the node has
// forgotten its login.
func (c *client) follows(login *auth.Login) bool { return login.User() != nil || !c.away.Load() }

func (s *Service) review(c *client) {
	login, err := s.Auth.Runtime(c.runtime)
	forgotten := c.end != nil && !errors.Is(err, auth.ErrRevoked)
	switch {
	case s.client(c.runtime) != c:
	case err == nil:
		if c.follows(login) {
			s.applyLogin(c, login)
		}
		for _, cons := range c.consumers {
			cons.followScope()
			if cons.guard.Check() != nil {
				c.revoke(cons)
			} else if cons.reading.belongsElsewhere() {
				cons.lost()
			}
		}
		s.leaveIfEmpty(c)
	case s.isBanned(c):
		s.evict(c)
	case forgotten || errors.Is(err, auth.ErrExpired): // it may return with a new token
		s.markAbsent(c)
		s.depart(c, time.Now())
	default:
		s.evict(c)
	}
}

// isBanned judges the client's last user, because no reload reaches a login that has expired or is forgotten.
func (s *Service) isBanned(c *client) bool {
	_, err := s.Resolver.Current(c.login.User())
	return err != nil
}

// Close ends the consumers and temporary addresses of all clients. Call it after the last Handle.
func (s *Service) Close() {
	s.waiting.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	for url, c := range s.clients {
		s.schedule(url, func() {
			for _, cons := range c.consumers {
				cons.reading.leave(time.Now())
			}
			s.leave(c)
		})
	}
}

// drop closes a consumer. A client that still wants the consumer repeats its consume request.
func (c *client) drop(cons *consumer) {
	if c.consumers[cons.to] == cons {
		delete(c.consumers, cons.to)
	}
	cons.end()
}

// revoke is drop for a consumer that its client has not closed.
func (c *client) revoke(cons *consumer) {
	if c.consumers[cons.to] == cons {
		c.recheck.request()
	}
	c.drop(cons)
}

// dropShared closes the consumers of a silent client whose messages other clients can take, so nothing is lost.
func (c *client) dropShared() {
	next := maxSilence
	for _, cons := range c.consumers {
		if !cons.shared || cons.closing.Load() { // a closing consumer no longer renews
			continue
		}
		if left := cons.session.silenceLeft(); left > 0 {
			next = min(next, left)
		} else {
			c.revoke(cons)
		}
	}
	c.silence.reset(next)
}
