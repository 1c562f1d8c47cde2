package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/pool"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// superseded is the error code for a node connection that a duplicate instance of this runtime has taken over.
const superseded = "superseded"

// nodeTable holds one node connection for each domain in use.
type nodeTable struct {
	*env
	observer nodeObserver

	conns    []*nodeConn
	forwards pool.Pool[*Forward]
}

// nodeObserver is told when a node connection changes state.
type nodeObserver interface {
	// nodeConnected means that n takes frames and jobs. resumed is true if the node has kept this runtime's
	// subscriptions.
	nodeConnected(n *nodeConn, resumed bool)
	// nodeAdmitted follows once n takes plain messages and signals too. It must call n.flush.
	nodeAdmitted(n *nodeConn)
	// nodeSocketLost means that open requests to n will not be answered.
	nodeSocketLost(n *nodeConn)
	// nodeFailed means that n will not reconnect, so the messages that wait for n must be rejected.
	nodeFailed(n *nodeConn)
}

func (t *nodeTable) beginStep() { t.forwards.Reset() }

// open returns the connection to a domain's node, creating it if necessary.
func (t *nodeTable) open(domain string) *nodeConn {
	for _, n := range t.conns {
		if n.domain == domain {
			return n
		}
	}
	n := &nodeConn{timer: timer{id: t.ids.nextObject()}, table: t, domain: domain, unsubscribing: unsubscriptions{}}
	t.conns = append(t.conns, n)
	n.deploy()
	return n
}

// serve tells the sessions that this runtime is part of its own domain's node.
func (t *nodeTable) serve() { t.sessions.Serve(t.open(t.config.Runtime.Domain()).stub) }

func (t *nodeTable) byStub(stub uint64) *nodeConn {
	for _, n := range t.conns {
		if n.stub == stub {
			return n
		}
	}
	return nil
}

// trusts reports whether the node behind a stub may vouch for senders of a domain.
func (t *nodeTable) trusts(stub uint64, domain string) bool {
	n := t.byStub(stub)
	return n != nil && n.trustedFor(domain)
}

// superseded reports whether a duplicate instance has replaced this runtime for the peers of a domain.
func (t *nodeTable) superseded(domain string) bool {
	for _, n := range t.conns {
		if n.failed == superseded && n.trustedFor(domain) {
			return true
		}
	}
	return false
}

// stubChanged applies the event if its stub is a node stub, and reports whether it is.
func (t *nodeTable) stubChanged(ev *StubChanged) bool {
	n := t.byStub(ev.Stub)
	switch {
	case n == nil:
		return false
	case ev.Status == StatusLive:
		n.admitted(ev.Resumed)
	case ev.Status == StatusDisconnected || ev.Status == StatusFailed:
		n.disconnected(ev)
	}
	return true
}

func (t *nodeTable) openSent(ev *OpenSent) {
	if n := t.byStub(ev.Stub); n != nil {
		n.connected(ev.Resuming)
		n.loggingIn = true
		n.resuming = ev.Resuming
		t.sessions.LoggingIn(n.stub, true)
	}
}

func (t *nodeTable) openRefused(stub uint64) {
	if n := t.byStub(stub); n != nil && n.live {
		n.socketLost()
		t.sessions.RelayRefused(stub)
	}
}

func (t *nodeTable) networkChanged() {
	for _, n := range t.conns {
		n.probe()
	}
}

// restarted deploys all node stubs again, and returns a map from their old IDs to their new IDs.
func (t *nodeTable) restarted() map[uint64]uint64 {
	stubs := map[uint64]uint64{}
	for _, n := range t.conns {
		old := n.stub
		*n = nodeConn{
			timer: timer{id: n.id}, table: t, domain: n.domain, queue: n.queue, watched: n.watched,
			unsubscribing: unsubscriptions{},
		}
		n.deploy()
		stubs[old] = n.stub
	}
	return stubs
}

func (t *nodeTable) close() {
	for _, n := range t.conns {
		t.emit(&CloseStub{Stub: n.stub})
	}
}

func (t *nodeTable) snapshot(c *snapshot.Codec) {
	t.conns = snapshotEach(c, t.conns, func(n *nodeConn) {
		snapshotNumbers(c, &n.id, &n.stub, &n.tries, &n.liveSince, &n.lostAt, &n.probeJob, &n.due)
		c.String(&n.domain)
		c.Bool(&n.live)
		c.String(&n.failed)
		n.watched.snapshot(c)
		if c.Reading() {
			n.table = t
			n.unsubscribing = unsubscriptions{}
		}
		if c.Since(14) {
			n.unsubscribing.snapshot(c, n)
		}
		if c.Since(15) {
			c.Bool(&n.loggingIn)
			c.Bool(&n.resuming)
		}
		if !c.Reading() {
			return
		}
		if _, err := address.Parse(registryPrefix + n.domain); err != nil {
			c.Fail(err)
		}
		t.resolver.SetNode(n.domain, n.stub)
		t.timers.set(n, n.due)
		t.jobs.expect(n.probeJob, n)
	})
}

// snapshotOptionalRef writes or reads a reference to a connection. A nil connection is stored as 0.
func (t *nodeTable) snapshotOptionalRef(c *snapshot.Codec, n **nodeConn) {
	var stub uint64
	if *n != nil {
		stub = (*n).stub
	}
	c.Uint64(&stub)
	if c.Reading() && stub != 0 {
		*n = t.byStub(stub)
		if *n == nil {
			c.Fail(errReference)
		}
	}
}

func (t *nodeTable) snapshotRef(c *snapshot.Codec, n **nodeConn) {
	t.snapshotOptionalRef(c, n)
	if *n == nil {
		c.Fail(errReference)
	}
}
