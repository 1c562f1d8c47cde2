package node

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// A directory announces this node's sessions to the other nodes of a cluster, and keeps a route for each session that
// they announce. On a single node the directory is nil, and attach and announce do nothing.
type directory struct {
	node     *Node
	runtimes *mesh.Table // maps a runtime URL to its announcement

	mu     sync.Locker // routeTable.mu
	clock  uint64      // the highest stamp seen
	routes map[attachmentID]*route
}

// An attachmentID identifies one open or re-open in the cluster. Its stamp is a hybrid logical clock value: the time in
// microseconds, raised above every stamp that the node has seen.
type attachmentID struct {
	peer  *mesh.Peer // nil: this node
	stamp uint64
}

// An announcement describes a runtime's session to the other nodes. If two nodes announce the same runtime, the higher
// stamp wins, and then the higher node ID.
type announcement struct {
	Stamp     uint64           `json:"stamp"`
	Connected bool             `json:"connected,omitzero"`
	Sessions  bool             `json:"sessions,omitzero"`
	Internal  bool             `json:"internal,omitzero"`
	Returning bool             `json:"returning,omitzero"`
	Measured  bool             `json:"measured,omitzero"` // the node sends the socket's progress
	Notifies  bool             `json:"notifies,omitzero"` // as Internal; only release 0.9.0 reads it. protocol(1)
	Prekey    string           `json:"prekey,omitzero"`
	Login     auth.RemoteLogin `json:"login"`
	// SocketAge is the time from the upgrade to the login. Unlike a time of day, it needs no common clock.
	SocketAge time.Duration `json:"socketAge,omitzero"`
}

// An attachment is a runtime's session at another node, as that node announced it. It is immutable.
type attachment struct {
	announcement
	peer *mesh.Peer
	cost int // bytes charged to the budget
}

func (a *attachment) id() attachmentID { return attachmentID{a.peer, a.Stamp} }
func (a *attachment) connected() bool  { return a != nil && a.Connected }

// upgradedAt returns the latest time at which the socket of an announcement can have been upgraded.
func (a *attachment) upgradedAt() time.Time { return time.Now().Add(-a.SocketAge) }

// hasOlderSocket reports whether the announced socket seems to have been upgraded before c's. The time of arrival
// misses that if the announcement was delayed, and the stamp if the other node's clock is ahead.
func (a *attachment) hasOlderSocket(c *client) bool {
	byStamp := time.UnixMicro(int64(a.Stamp)).Add(-a.SocketAge)
	return a.upgradedAt().Before(c.upgradedAt) || byStamp.Before(c.upgradedAt)
}

func (a *attachment) newerThan(stamp, node uint64) bool {
	return cmp.Or(cmp.Compare(a.Stamp, stamp), cmp.Compare(a.peer.ID(), node)) > 0
}

func newDirectory(n *Node) *directory {
	d := &directory{node: n, mu: n.routes.locker(), routes: map[attachmentID]*route{}}
	d.runtimes = n.mesh.Table(mesh.Runtimes, d.changed)
	n.mesh.Handle(mesh.SocketProgress, d.receiveProgress)
	return d
}

// attach gives a client's open or re-open a new stamp and announces it. mu is held.
func (d *directory) attach(r *route, c *client) {
	if d == nil {
		return
	}
	d.setRemote(r, nil)
	delete(d.routes, attachmentID{stamp: r.stamp})
	d.clock = max(d.clock+1, uint64(time.Now().UnixMicro()))
	r.stamp = d.clock
	c.stamp = d.clock
	c.ageAtLogin = time.Since(c.upgradedAt)
	d.routes[attachmentID{stamp: r.stamp}] = r
	d.announce(r)
	c.progress.attach(r.stamp)
	if c.returning.Load() || c.internal.Load() {
		r.notify(frame.NoticeFull)
	}
}

// announce publishes the state of a route after a change. mu is held.
func (d *directory) announce(r *route) {
	if d == nil || r.stamp == 0 {
		return
	}
	d.node.reconciler.Suspect(r.url)
	if r.session == nil {
		delete(d.routes, attachmentID{stamp: r.stamp})
		r.stamp = 0
		d.runtimes.Set(r.url.String(), "")
		return
	}
	if r.login == nil {
		return // the node is closing
	}
	a := announcement{Stamp: r.stamp, Internal: r.login.Internal(), Login: r.login.Export()}
	a.Notifies = a.Internal
	if c := r.client.Load(); c != nil {
		a.Connected, a.Sessions, a.Returning = true, c.usesFrames, c.returning.Load()
		a.Prekey = r.ownPrekey()
		a.Measured = c.progress.measured()
		a.SocketAge = c.ageAtLogin
	}
	value, err := json.Marshal(a)
	if err != nil {
		d.node.config.Logger.Error("announcing a runtime failed", "runtime", r.url.String(), "error", err)
	}
	d.runtimes.Set(r.url.String(), string(value))
}

// newest returns the winning announcement of a runtime among the other nodes, or nil.
func (d *directory) newest(url string) (newest *attachment) {
	for _, row := range d.runtimes.Rows(url) {
		a := &attachment{peer: row.Peer, cost: attachmentOverhead + 2*len(row.Value)}
		if json.Unmarshal([]byte(row.Value), &a.announcement) == nil &&
			(newest == nil || a.newerThan(newest.Stamp, newest.peer.ID())) {
			newest = a
		}
	}
	return newest
}

// changed updates a runtime's route after another node has changed or withdrawn its announcement.
func (d *directory) changed(by *mesh.Peer, url string) {
	runtime, err := address.Parse(url)
	if err != nil {
		return
	}
	n, a := d.node, d.newest(url)
	var displaced *session
	d.mu.Lock()
	r := n.routes.ensure(runtime)
	switch {
	case n.tasks.stopped():
	case a == nil:
		if by.Gone() && r.remote.Load() != nil {
			d.keep(r)
		}
		if r.remote.Load() != nil && r.login != nil {
			r.login.Disconnect()
		}
		d.setRemote(r, nil)
	case r.session == nil || a.newerThan(r.stamp, n.mesh.ID()):
		displaced = d.displace(r, a)
		d.adopt(r, a)
	}
	n.watches.review(r)
	n.routes.drop(r)
	d.mu.Unlock()
	if displaced != nil {
		displaced.end()
	}
	n.reconciler.Suspect(runtime)
}

// keep holds a route, and thus its login, for Limits.ForgetAfter, so that a runtime whose node is gone has time to
// reconnect to another. mu is held.
func (d *directory) keep(r *route) {
	d.node.routes.retain(r)
	d.node.afterGrace(r.url, d.node.config.Limits.ForgetAfter, func() { d.node.routes.leave(r, nil, 0) })
}

// displace removes and returns the local session, if any, of a runtime that has opened at another node. The caller must
// end the session after unlocking. mu is held.
func (d *directory) displace(r *route, by *attachment) *session {
	c := r.client.Swap(nil)
	if c != nil {
		// A client does not reconnect after closeReplaced, so that code needs certainty. After a partition the stamps
		// may be misordered, and between two nodes' own runtimes the lease decides. An older socket can have the higher
		// stamp if its login was late, and its node had not heard of this one.
		if by.peer.Synced() && !by.Internal && !by.hasOlderSocket(c) {
			c.socket.closeWith(closeReplaced, reasonReplaced)
		} else {
			c.socket.closeWith(websocket.StatusTryAgainLater, "this runtime is also open on another node")
		}
		d.node.connections.ended(r)
	}
	displaced := r.session
	r.session = nil
	d.announce(r)
	return displaced
}

// adopt points a route to a session at another node, and imports the session's login. mu is held.
func (d *directory) adopt(r *route, a *attachment) {
	n, old := d.node, r.remote.Load()
	d.clock = max(d.clock, a.Stamp)
	r.inNode.Store(a.Internal || a.Login.Delegate)
	if a.Connected && !a.Internal && a.Stamp != r.lastOpen {
		r.upgradedAt = a.upgradedAt()
	}
	if a.Login.Revoked {
		n.routes.announceRevoked(r) // at once, because the route is about to be dropped
	}
	if !a.Internal {
		remote := a.Login
		remote.Connected = a.Connected
		login := n.config.Auth.Import(r.url, remote)
		n.routes.replaceLogin(r, login)
		if !a.Login.Revoked {
			login.OnEnd(func(cause error) { n.routes.loginEnded(r, login, cause) })
		}
	}
	d.setRemote(r, a)
	// Senders pause for seconds after NoticeNoRuntime. NoticeFull ends the pause, but also implies that the runtime has
	// not restarted, so it is not sent for an ordinary new open.
	if a.Connected && (old == nil || old.id() != a.id()) && (a.Returning || a.Internal || !a.peer.Synced()) {
		r.notify(frame.NoticeFull)
	}
}

// setRemote replaces a route's attachment with a, which may be nil. mu is held.
func (d *directory) setRemote(r *route, a *attachment) {
	old := r.remote.Load()
	memory := d.node.config.Budget
	if old.connected() && (!a.connected() || a.id() != old.id()) {
		d.node.connections.ended(r)
	}
	opened := a.connected() && (old == nil || a.id() != old.id())
	if opened {
		r.gauge.Store(remoteGauge(a.Measured))
	}
	r.remote.Store(a)
	if opened {
		d.node.connections.opened(r, a.Returning || a.Stamp == r.lastOpen) // a node repeats its opens after a partition
		r.lastOpen = a.Stamp
	}
	if old != nil {
		delete(d.routes, old.id())
		memory.Release(budget.Registry, old.cost)
	}
	if a != nil {
		d.routes[a.id()] = r
		memory.Charge(budget.Registry, a.cost)
	}
}

// ends returns the remote sender and the local receiver that a record's stamps identify. Either is nil if that runtime
// has since reconnected or left; the other runtime is notified of that separately. mu is held.
func (d *directory) ends(peer *mesh.Peer, record []byte) (remote *route, local *client) {
	if len(record) < stampsSize {
		return nil, nil
	}
	if r := d.routes[attachmentID{stamp: binary.BigEndian.Uint64(record[8:])}]; r != nil {
		local = r.client.Load()
	}
	return d.routes[attachmentID{peer, binary.BigEndian.Uint64(record)}], local
}

// frameEnds is like ends, but takes mu itself and also returns the sender's user.
func (d *directory) frameEnds(peer *mesh.Peer, record []byte) (from *route, user verified, to *client) {
	d.mu.Lock()
	defer d.mu.Unlock()
	from, to = d.ends(peer, record)
	if from != nil {
		user = verifiedOf(from.remote.Load().Login.User)
	}
	return from, user, to
}

// stamped returns the local client whose open has this stamp, or nil if it has since reconnected or left.
func (d *directory) stamped(stamp uint64) *client {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.routes[attachmentID{stamp: stamp}]; r != nil {
		return r.client.Load()
	}
	return nil
}

func (d *directory) receiveNotice(peer *mesh.Peer, record []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if about, to := d.ends(peer, record); about != nil && len(record) > stampsSize {
		if handle, ok := about.named[to]; ok {
			to.notice(about, handle, record[stampsSize], record[stampsSize+1:])
		}
	}
}

func (d *directory) receiveProgress(peer *mesh.Peer, record []byte) {
	stamp, progress, err := readProgress(record)
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.routes[attachmentID{peer, stamp}]; err == nil && r != nil {
		r.gauge.Load().Store(progress)
	}
}
