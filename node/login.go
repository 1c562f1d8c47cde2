package node

import (
	"errors"
	"maps"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/runtime/address"
)

// bindLogin sets the login of a runtime at this node, and watches the login for changes and for its end. The login
// outlives the socket, because peers may still have direct connections that it authorizes. mu is held.
func (t *routeTable) bindLogin(r *route, login *auth.Login) {
	t.replaceLogin(r, login)
	login.OnChange(func() {
		t.announceLogin(r)
		t.node.registry.Review(r.url, login)
	})
	login.OnEnd(func(cause error) { t.loginEnded(r, login, cause) })
}

// replaceLogin sets the login of a runtime at this node or another, and closes the previous login. If the user differs,
// peers are told to close their direct connections. mu is held.
func (t *routeTable) replaceLogin(r *route, login *auth.Login) {
	login.Bind()
	if old := r.login; old != nil {
		if old.User().ID() != login.User().ID() {
			t.announceRevoked(r)
			t.separateUsers(r, old)
		}
		old.Close()
	}
	r.login = login
	r.sharedLogin.Store(login)
	t.reviewDirect(r)
}

// announceLogin publishes a changed login to the cluster, and rechecks the runtime's direct connections.
func (t *routeTable) announceLogin(r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.node.directory.announce(r)
	t.reviewDirect(r)
	t.node.watches.review(r)
}

// loginEnded disconnects a runtime whose login has ended. A revocation also removes the session and the registry
// entries. After an expiry the session is kept, so that the runtime can re-open it with a new token.
func (t *routeTable) loginEnded(r *route, login *auth.Login, cause error) {
	if errors.Is(cause, auth.ErrDraining) { // Node.Close notifies the clients
		return
	}
	if !t.node.tasks.enter() {
		return
	}
	defer t.node.tasks.leave()
	t.mu.Lock()
	if r.login != login {
		t.mu.Unlock()
		return
	}
	t.announceRevoked(r)
	t.node.watches.review(r)
	if c := r.client.Load(); c != nil {
		c.socket.closeWith(closeLogin, cause.Error())
	}
	session := r.session
	revoked := session != nil && errors.Is(cause, auth.ErrRevoked)
	if revoked {
		r.client.Store(nil)
		t.node.connections.ended(r)
		t.node.directory.announce(r) // announces the revocation before endSession withdraws the announcement
		t.endSession(r)
	}
	t.mu.Unlock()
	if revoked {
		session.end()
		t.node.registry.RemoveAll(r.url)
	}
}

// lastLogin returns the latest login of a runtime, or nil. inForce is true if the runtime still has its session at this
// node or is connected to another node. mu is held.
func (t *routeTable) lastLogin(runtime address.Address) (login *auth.Login, inForce bool) {
	r := t.byURL[runtime]
	if r == nil || r.login == nil {
		return nil, false
	}
	return r.login, r.session != nil || r.connected()
}

// announceRevoked tells the peers of a runtime to close their direct connections to it. Like reviewDirect, it reaches
// only the peers that this node has seen. It complements peerWatches, which does not cover peers that are still
// connecting. mu is held.
func (t *routeTable) announceRevoked(r *route) {
	peers := map[*client]struct{}{}
	for c := range r.named {
		peers[c] = struct{}{}
	}
	for url := range r.signalled {
		if peer := t.byURL[url]; peer != nil {
			peers[peer.client.Load()] = struct{}{}
		}
	}
	for c := range peers {
		c.closeDirect(r.url)
	}
}

// reviewDirect tells a runtime and its peers to close the direct connections that the rules no longer allow.
// mu is held.
func (t *routeTable) reviewDirect(r *route) {
	if r.login == nil || !t.node.config.Auth.RestrictsMessaging() {
		return
	}
	for url := range r.signalled {
		if peer := t.byURL[url]; peer != nil && peer.login != nil && !r.login.MayMessage(peer.login) {
			r.client.Load().closeDirect(peer.url)
			peer.client.Load().closeDirect(r.url)
			delete(r.signalled, url)
		}
	}
}

// maxSignalled bounds route.signalled. It is well above the number of direct connections that a runtime keeps.
const maxSignalled = 1024

// noteSignal records that a runtime sent a WebRTC signal to a peer, so the two may have a direct connection.
func (t *routeTable) noteSignal(runtime, peer address.Address) {
	t.mu.Lock()
	defer t.mu.Unlock()
	from := t.byURL[runtime]
	if from == nil {
		return
	}
	if from.signalled == nil {
		from.signalled = map[address.Address]struct{}{}
	}
	if len(from.signalled) >= maxSignalled {
		maps.DeleteFunc(from.signalled, func(url address.Address, _ struct{}) bool { return t.byURL[url] == nil })
	}
	if to := t.byURL[peer]; to != nil && len(from.signalled) < maxSignalled {
		from.signalled[to.url] = struct{}{}
	}
}

// abandoned reports whether a runtime was last logged in as user and has no socket at any node.
func (t *routeTable) abandoned(runtime address.Address, user string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byURL[runtime]
	return r != nil && !r.connected() && r.login != nil && r.login.User().ID() == user
}

// reviewLogins applies new rules to the direct connections, and returns the logins of this node's runtimes.
func (t *routeTable) reviewLogins() map[address.Address]*auth.Login {
	t.mu.Lock()
	defer t.mu.Unlock()
	logins := map[address.Address]*auth.Login{}
	for url, r := range t.byURL {
		t.reviewDirect(r)
		if r.login != nil && r.remote.Load() == nil {
			logins[url] = r.login
		}
	}
	return logins
}
