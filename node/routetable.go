package node

import (
	"crypto/subtle"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A route records where a runtime is connected: to this node, to another, or to none. Handles point to routes, so
// relaying a frame needs no table lookup. A route exists while its runtime has a session at any node or uses is above
// 0.
type route struct {
	url         address.Address
	client      atomic.Pointer[client]       // nil: no socket here. Changed with routeTable.mu held
	remote      atomic.Pointer[attachment]   // nil: no other node has a newer session. Changed with routeTable.mu held
	sharedLogin atomic.Pointer[auth.Login]   // copy of login, for goroutines that do not hold the lock
	localPrekey atomic.Pointer[string]       // prekey of the latest socket; set before client
	gauge       atomic.Pointer[pacing.Gauge] // of the latest socket, at any node; set before client or remote
	leftAt      atomic.Int64                 // when a socket last ended, in seconds since 1970
	inNode      atomic.Bool                  // a node's service, or the sender of an HTTP caller
	userChanges atomic.Int32                 // those that are in progress; see separateUsers

	// Guarded by routeTable.mu.
	uses       int                // references by handles and by directory.keep
	named      map[*client]uint64 // the clients with a handle for this runtime, and their latest handle
	session    *session           // nil: no session at this node
	stamp      uint64             // the stamp under which the session is announced to the cluster, or 0
	lastOpen   uint64             // the stamp of the latest open at another node
	upgradedAt time.Time          // of the latest socket that has logged in, at any node, by this node's clock
	login      *auth.Login        // latest login, at this node or imported from another; may be nil
	toldSince  time.Time          // see maxToldNames
	toldNames  int
	signalled  map[address.Address]struct{} // runtimes that may have a direct connection to this one
}

// connected reports whether the runtime has a socket to any node.
func (r *route) connected() bool { return r.client.Load() != nil || r.remote.Load().connected() }

// hasNewerSocket reports whether the runtime has logged in on a socket that was upgraded after c's. A client dials again
// only when it doubts its socket, so a login on c is then a late one that nobody waits for. routeTable.mu is held.
func (r *route) hasNewerSocket(c *client) bool { return r.upgradedAt.After(c.upgradedAt) }

// leftBefore reports whether the runtime lost its socket before a time, and has not returned.
func (r *route) leftBefore(t time.Time) bool {
	leftAt := r.leftAt.Load()
	return leftAt != 0 && leftAt < t.Unix() && !r.connected()
}

// isInternal reports whether the runtime is a node's own, here or at another node.
func (r *route) isInternal() bool {
	if c := r.client.Load(); c != nil {
		return c.internal.Load()
	}
	remote := r.remote.Load()
	return remote != nil && remote.Internal
}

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

// notify sends a NOTICE without frame bytes to all clients with a handle for the runtime. In such a NOTICE,
// frame.NoticeFull means that the runtime has reconnected. routeTable.mu is held.
func (r *route) notify(reason byte) {
	for c, handle := range r.named {
		c.out.notice(r, handle, reason, nil)
	}
}

func (r *route) logOut() {
	if r.login != nil {
		r.login.Close()
	}
	r.login = nil
	r.signalled = nil
	r.sharedLogin.Store(nil)
}

// A routeTable holds the route of each runtime, and decides which socket, session and login the runtime has.
type routeTable struct {
	node *Node

	mu    sync.Mutex
	byURL map[address.Address]*route
}

func newRouteTable(n *Node) *routeTable {
	return &routeTable{node: n, byURL: map[address.Address]*route{}}
}

// locker returns mu for the parts that share it.
func (t *routeTable) locker() sync.Locker { return &t.mu }

// use returns the route of a runtime and records that a client's handle refers to it. leave undoes this.
func (t *routeTable) use(runtime address.Address, c *client, handle uint64) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.ensure(runtime)
	if r.named == nil {
		r.named = map[*client]uint64{}
	}
	t.retain(r)
	r.named[c] = handle
	return r
}

// retain adds a reference to a route. mu is held.
func (t *routeTable) retain(r *route) {
	if r.uses == 0 {
		t.node.config.Budget.Charge(budget.Clients, routeCost(r))
	}
	r.uses++
}

// ensure returns the route of a runtime, and creates it if necessary. mu is held.
func (t *routeTable) ensure(runtime address.Address) *route {
	r := t.byURL[runtime]
	if r == nil {
		r = &route{url: runtime}
		t.byURL[runtime] = r
	}
	return r
}

// leave releases a reference that use or directory.keep took. r may be nil.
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
	if r.uses == 0 {
		t.node.config.Budget.Release(budget.Clients, routeCost(r))
	}
	t.drop(r)
}

// drop deletes a route and closes its login, if the route has no references and no session at any node. mu is held.
func (t *routeTable) drop(r *route) {
	if r.uses == 0 && r.session == nil && r.remote.Load() == nil && t.byURL[r.url] == r {
		delete(t.byURL, r.url)
		r.logOut()
		r.named = nil // the handles of senders may keep r for long
		r.localPrekey.Store(nil)
	}
}

// endSession removes the session from a route. The caller must call session.end after unlocking. mu is held.
func (t *routeTable) endSession(r *route) {
	r.session = nil
	t.node.directory.announce(r)
	t.node.watches.review(r)
	t.drop(r)
}

// locate returns a runtime's route, its session at this node, and its session at another node. Each may be nil.
func (t *routeTable) locate(runtime address.Address) (r *route, local *session, remote *attachment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r = t.byURL[runtime]
	if r != nil {
		return r, r.session, r.remote.Load()
	}
	return nil, nil, nil
}

// A runtime's peers are told of at most maxToldNames names that it gives up in toldNamesWindow, because the node does
// not know which of them a peer uses. They learn of the others from the runtime's refusals.
const (
	maxToldNames    = 16
	toldNamesWindow = time.Minute
)

// tellPeers sends the news of a name that a runtime has given up to the clients with a handle for that runtime. A
// client whose buffer is full misses it.
func (t *routeTable) tellPeers(runtime address.Address, e message.Envelope) {
	r, peers := t.peersToTell(runtime)
	text := e.Append(nil)
	for _, c := range peers {
		if c.mayMessage(r) {
			c.out.text(text)
		}
	}
}

func (t *routeTable) peersToTell(runtime address.Address) (*route, []*client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byURL[runtime]
	if r == nil {
		return nil, nil
	}
	if time.Since(r.toldSince) >= toldNamesWindow {
		r.toldSince = time.Now()
		r.toldNames = 0
	}
	r.toldNames++
	if r.toldNames > maxToldNames {
		return r, nil
	}
	return r, slices.Collect(maps.Keys(r.named))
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

// An openRequest is an open or re-open whose login, and signature if it has one, have been checked.
type openRequest struct {
	client   *client
	question message.Envelope // the request without its body
	runtime  address.Address
	login    *auth.Login
	prekey   string
	signed   bool
}

// open creates a session and queues the response. A signed open replaces another socket that has the same runtime open.
func (t *routeTable) open(o *openRequest) *refusal.Error {
	t.mu.Lock()
	r := t.ensure(o.runtime)
	old := r.session
	previous := r.client.Load()
	if err := t.mayOpen(r, o); err != nil {
		t.drop(r)
		t.mu.Unlock()
		return err
	}
	if previous != nil {
		previous.socket.closeWith(closeReplaced, reasonReplaced)
		t.node.connections.ended(r) // peers learn of the restart before the first frame of the new run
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

// reopen attaches a socket to the runtime's existing session, if the session token and the user match.
func (t *routeTable) reopen(o *openRequest, token string) *refusal.Error {
	t.mu.Lock()
	r := t.byURL[o.runtime]
	if r != nil && r.hasNewerSocket(o.client) {
		t.mu.Unlock()
		return errNewerSocket
	}
	if r == nil || r.session == nil || t.node.tasks.stopped() || t.node.cutOff() ||
		subtle.ConstantTimeCompare([]byte(token), []byte("/"+r.session.token)) != 1 ||
		r.login.User().ID() != o.login.User().ID() {
		t.mu.Unlock()
		return refusal.New(500, "Reconnection fail. Incorrect runtime token!")
	}
	if r.session.outdated.Load() {
		t.mu.Unlock()
		return errOldClient
	}
	previous := r.client.Load()
	r.session.present()
	t.attach(r, o, "")
	if !t.node.clustered() { // in a cluster the directory does this
		r.notify(frame.NoticeFull) // tells peers to resend at once what they sent to the old socket
	}
	t.mu.Unlock()
	if previous != nil && previous != o.client {
		previous.socket.closeWith(closeReplaced, reasonReplaced)
	}
	o.client.requests.inOrder(0, func() { t.node.registry.Returned(o.runtime) })
	t.node.config.Logger.Debug("runtime re-opened", "runtime", o.runtime.String())
	return nil
}

// attach points a route to the client that opened it, and queues the response to the open. mu is held.
func (t *routeTable) attach(r *route, o *openRequest, token string) {
	c := o.client
	prekey := o.prekey
	c.setSession(r.session, o.login)
	r.upgradedAt = c.upgradedAt
	r.localPrekey.Store(&prekey)
	r.gauge.Store(c.progress.Gauge())
	t.bindLogin(r, o.login)
	body := addNotifies(c, c.control.openedBody(r.url, token))
	c.out.textFirst(response(&o.question, body), func() { r.client.Store(c) })
	t.node.directory.attach(r, c)
	t.node.connections.opened(r, c.returning.Load())
	t.node.watches.review(r)
}

// mayOpen returns the reason to refuse an open, or nil. mu is held.
func (t *routeTable) mayOpen(r *route, o *openRequest) *refusal.Error {
	switch {
	case t.node.tasks.stopped():
		return refusal.New(503, reasonShutdown)
	case t.node.cutOff():
		return refusal.New(503, mesh.ErrCutOff.Error())
	case o.login.Internal() && r.remote.Load().connected(): // a former queue owner must not displace its successor
		return refusal.New(503, "another node still runs the queue service")
	case o.signed && r.hasNewerSocket(o.client):
		return errNewerSocket
	case o.signed:
		return nil
	case r.connected():
		return errOpenAlready
	case !t.node.config.AllowUnsigned:
		return errUnsigned
	}
	return nil
}

// close removes the session from a route if c is still the route's client, and reports whether it was.
func (t *routeTable) close(r *route, c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	mine := r.client.CompareAndSwap(c, nil)
	if mine {
		t.node.connections.ended(r)
		t.endSession(r)
	}
	return mine
}

// logOutAll closes the logins of all runtimes, and returns their sessions for the caller to end.
func (t *routeTable) logOutAll() (sessions []*session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.byURL {
		r.logOut()
		if r.session != nil {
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

// detach records that a client's socket has ended. The session is kept for a re-open.
func (t *routeTable) detach(c *client) {
	s := c.session.Load()
	if s == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	detached := s.route.client.CompareAndSwap(c, nil)
	if detached && !t.node.tasks.stopped() {
		t.node.connections.ended(s.route)
		t.node.directory.announce(s.route)
		s.away()
	}
}

// forget ends a session, unless its runtime has reconnected or opened a new session in the meantime.
func (t *routeTable) forget(s *session) {
	t.mu.Lock()
	over := s.route.session == s && s.route.client.Load() == nil
	if over {
		t.endSession(s.route)
	}
	t.mu.Unlock()
	if over {
		s.end()
	}
}
