package node

import (
	"crypto/subtle"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A route says where a runtime is: at this node, at another, or nowhere. Handles point to routes, so a frame needs
// no look-up. A route lasts as long as its runtime has a session or some handle means it.
type route struct {
	url         address.Address
	client      atomic.Pointer[client]     // nil: away. Changed with routeTable.mu held
	remote      atomic.Pointer[attachment] // nil: no other node has a newer session. Changed with routeTable.mu held
	sharedLogin atomic.Pointer[auth.Login] // login, for the relay, which takes no lock
	localPrekey atomic.Pointer[string]     // of the latest socket; set before client

	// Guarded by routeTable.mu.
	uses      int                          // of handles
	named     map[*client]uint64           // who uses it, and by which handle since last
	session   *session                     // nil: none
	stamp     uint64                       // under which the session is announced to the cluster, or 0
	login     *auth.Login                  // of the latest socket; nil: it never opened here
	signalled map[address.Address]struct{} // runtimes that may have a direct connection to this one
}

// connected reports whether the runtime has a socket to any node.
func (r *route) connected() bool { return r.client.Load() != nil || r.remote.Load().connected() }

// ownPrekey returns the prekey that the runtime last gave to this node.
func (r *route) ownPrekey() string {
	if prekey := r.localPrekey.Load(); prekey != nil {
		return *prekey
	}
	return ""
}

// prekey returns the prekey of the route's runtime, which is empty if it has none.
func (r *route) prekey() (prekey string, connected bool) {
	if r.client.Load() != nil {
		return r.ownPrekey(), true
	}
	if remote := r.remote.Load(); remote.connected() {
		return remote.Prekey, true
	}
	return "", false
}

// notifyGone tells all who have a handle for the runtime that it has left. routeTable.mu is held.
func (r *route) notifyGone() { r.notify(frame.NoticeNoRuntime) }

func (r *route) notify(reason byte) {
	for c, handle := range r.named {
		c.out.notice(handle, reason, nil)
	}
}

func (r *route) logOut() {
	if r.login != nil {
		r.login.Close()
	}
	r.login, r.signalled = nil, nil
	r.sharedLogin.Store(nil)
}

// A routeTable holds the route of each runtime, and decides which socket, session and login it has.
type routeTable struct {
	node *Node

	mu    sync.Mutex
	byURL map[address.Address]*route
}

func newRouteTable(n *Node) *routeTable {
	return &routeTable{node: n, byURL: map[address.Address]*route{}}
}

// locker is for the directory, which changes routes as other nodes report.
func (t *routeTable) locker() sync.Locker { return &t.mu }

// use gives the route of a runtime, which a client's handle means from now on.
func (t *routeTable) use(runtime address.Address, c *client, handle uint64) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.ensure(runtime)
	if r.named == nil {
		r.named = map[*client]uint64{}
	}
	r.uses++
	r.named[c] = handle
	return r
}

// ensure returns the route of a runtime, which may be new. mu is held.
func (t *routeTable) ensure(runtime address.Address) *route {
	r := t.byURL[runtime]
	if r == nil {
		r = &route{url: runtime}
		t.byURL[runtime] = r
	}
	return r
}

// leave takes the use of a route by a client's handle back.
func (t *routeTable) leave(r *route, c *client, handle uint64) {
	if r == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.named[c] == handle {
		delete(r.named, c)
	}
	r.uses--
	t.drop(r)
}

// drop forgets a route that nobody needs. mu is held.
func (t *routeTable) drop(r *route) {
	if r.uses == 0 && r.session == nil && r.remote.Load() == nil && t.byURL[r.url] == r {
		delete(t.byURL, r.url)
		r.logOut()
	}
}

// endSession takes the session from a route. mu is held.
func (t *routeTable) endSession(r *route) {
	r.session = nil
	t.node.directory.announce(r)
	t.node.watches.review(r)
	t.drop(r)
}

// locate finds the route of a runtime, if it has one, and its session at this node or else at another.
func (t *routeTable) locate(runtime address.Address) (r *route, local *session, remote *attachment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r = t.byURL[runtime]; r != nil {
		return r, r.session, r.remote.Load()
	}
	return nil, nil, nil
}

func (t *routeTable) hasSession(runtime address.Address) bool {
	_, local, remote := t.locate(runtime)
	return local != nil || remote != nil
}

func (t *routeTable) connected(runtime address.Address) bool {
	r, local, remote := t.locate(runtime)
	return local != nil && r.connected() || remote.connected()
}

func (t *routeTable) connectedHere(runtime address.Address) bool {
	r, local, _ := t.locate(runtime)
	return local != nil && r.connected()
}

// An openRequest is an open or re-open whose signature and login have been checked.
type openRequest struct {
	client   *client
	question message.Envelope // without its body
	runtime  address.Address
	login    *auth.Login
	prekey   string
	signed   bool
}

// open makes a session. It takes over from a socket that has opened the same runtime, if there is a proof.
func (t *routeTable) open(o *openRequest) *refusal.Error {
	t.mu.Lock()
	r := t.ensure(o.runtime)
	old, previous := r.session, r.client.Load()
	if err := t.mayOpen(r, o); err != nil {
		t.drop(r)
		t.mu.Unlock()
		return err
	}
	if previous != nil {
		previous.socket.closeWith(closeReplaced, reasonReplaced)
		r.notifyGone() // peers learn of the restart before the first frame of the new run
	}
	r.session = newSession(t.node, r, o.signed)
	t.attach(r, o, r.session.token)
	t.mu.Unlock()
	if old != nil {
		old.end()
	}
	t.node.config.Logger.Debug("runtime opened", "runtime", o.runtime.String(), "signed", o.signed)
	return nil
}

// reopen gives a socket the session that another one had.
func (t *routeTable) reopen(o *openRequest, token string) *refusal.Error {
	t.mu.Lock()
	r := t.byURL[o.runtime]
	if r == nil || r.session == nil || t.node.tasks.stopped() || t.node.cutOff() ||
		subtle.ConstantTimeCompare([]byte(token), []byte("/"+r.session.token)) != 1 ||
		r.login.User().ID() != o.login.User().ID() {
		t.mu.Unlock()
		return refusal.New(500, "Reconnection fail. Incorrect runtime token!")
	}
	previous := r.client.Load()
	r.session.present()
	t.attach(r, o, "")
	if !t.node.clustered() { // in a cluster the directory does this
		r.notify(frame.NoticeFull) // peers resend at once what went into the old socket
	}
	t.mu.Unlock()
	if previous != nil && previous != o.client {
		previous.socket.closeWith(closeReplaced, reasonReplaced)
	}
	o.client.requests.inOrder(0, func() { t.node.registry.Returned(o.runtime) })
	t.node.config.Logger.Debug("runtime re-opened", "runtime", o.runtime.String())
	return nil
}

// attach points a route to the client that opened it, and answers. mu is held.
func (t *routeTable) attach(r *route, o *openRequest, token string) {
	c, prekey := o.client, o.prekey
	c.setSession(r.session, o.login)
	r.localPrekey.Store(&prekey)
	t.bindLogin(r, o.login)
	c.out.textFirst(response(&o.question, c.control.openedBody(r.url, token)), func() { r.client.Store(c) })
	t.node.directory.attach(r, c)
	t.node.watches.review(r)
}

// mayOpen decides an open. mu is held.
func (t *routeTable) mayOpen(r *route, o *openRequest) *refusal.Error {
	switch {
	case t.node.tasks.stopped():
		return refusal.New(503, reasonShutdown)
	case t.node.cutOff():
		return refusal.New(503, mesh.ErrCutOff.Error())
	case o.login.Internal() && r.remote.Load().connected(): // or a former owner would displace its successor
		return refusal.New(503, "another node still runs the queue service")
	case o.signed:
		return nil
	case r.connected():
		return errOpenAlready
	case !t.node.config.AllowUnsigned:
		return errUnsigned
	}
	return nil
}

// close takes the session from a route, and reports whether it was still this client's.
func (t *routeTable) close(r *route, c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	mine := r.client.CompareAndSwap(c, nil)
	if mine {
		r.notifyGone()
		t.endSession(r)
	}
	return mine
}

// logOutAll closes the logins of all runtimes, and returns their sessions for the caller to end.
func (t *routeTable) logOutAll() (sessions []*session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.byURL {
		if r.logOut(); r.session != nil {
			sessions = append(sessions, r.session)
		}
	}
	return sessions
}

func (t *routeTable) setPrekey(c *client, prekey string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := c.session.Load().route; r.client.Load() == c {
		r.localPrekey.Store(&prekey)
		t.node.directory.announce(r)
	}
}

// detach notes that a socket is gone.
func (t *routeTable) detach(c *client) {
	s := c.session.Load()
	if s == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.route.client.CompareAndSwap(c, nil) && !t.node.tasks.stopped() {
		s.route.notifyGone()
		t.node.directory.announce(s.route)
		s.away()
	}
}

// forget ends a session whose runtime was away too long.
func (t *routeTable) forget(s *session) {
	t.mu.Lock()
	over := s.route.session == s && s.route.client.Load() == nil
	if over {
		t.endSession(s.route)
	}
	t.mu.Unlock()
	if over {
		s.end()
		t.node.registry.Forgotten(s.route.url)
	}
}
