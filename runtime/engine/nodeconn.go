package engine

import "github.com/hyroute/hyroute/runtime/address"

const registryPrefix = "domain://registry."

// These are the status codes in the answers of a node.
const (
	codeOK          = 200
	codeBadRequest  = 400
	codeForbidden   = 403
	codeNotFound    = 404
	codeOffline     = 408 // the entry exists, but its runtime is disconnected
	codePinMismatch = 421 // set by the host or by lookup.apply: the entry contradicts a pinned runtime or key
	codeServerError = 500
)

// No pause between attempts to reconnect skips this window, which is in milliseconds from the disconnect. A client that
// was offline for 3 s thus returns within the 4 s for which a room waits. The window is as long as that of the first
// attempt, so that it spreads a crowd as widely.
const (
	returnWindowStart  = 3100
	returnWindowLength = 500
)

// nodeConn is the connection to one node. It reconnects with backoff and queues plain messages meanwhile.
type nodeConn struct {
	unmarked
	timer // the next reconnect, or the timeout of the liveness probe
	table *nodeTable

	stub      uint64
	domain    string
	live      bool
	loggingIn bool   // live only for frames and jobs, because the node may yet refuse the login
	resuming  bool   // while logging in: the node was expected to have kept the subscriptions
	failed    string // error code once the connection has failed for good, otherwise empty
	tries     uint64 // reconnect attempts, for the backoff
	liveSince uint64
	lostAt    uint64 // when the connection was last lost, or when the stub was deployed
	probeJob  uint64 // job number of the open liveness probe; 0 if none is open
	queue     sendQueue
	watched   watchList // subscriptions of lookups; the registrar keeps those of endpoints

	unsubscribing unsubscriptions
}

func (n *nodeConn) stubID() uint64            { return n.stub }
func (n *nodeConn) isLive() bool              { return n.live }
func (n *nodeConn) isAdmitted() bool          { return n.live && !n.loggingIn }
func (n *nodeConn) failure() string           { return n.failed }
func (n *nodeConn) serves(domain string) bool { return n.domain == domain }

// trustedFor reports whether the node is trusted for a domain. This runtime's own node is trusted for every domain, and
// any other node only for its own domain.
func (n *nodeConn) trustedFor(domain string) bool {
	return n.serves(domain) || n.serves(n.table.config.Runtime.Domain())
}

func (n *nodeConn) deploy() {
	t := n.table
	n.stub = t.ids.nextStub()
	n.lostAt = t.now
	t.resolver.SetNode(n.domain, n.stub)
	t.emit(&DeployNodeStub{Stub: n.stub, Domain: n.domain})
}

// admitted handles a stub that has become live. Its socket is new, unless the stub has reported OpenSent.
func (n *nodeConn) admitted(resumed bool) {
	if !n.loggingIn {
		n.connected(resumed)
	} else if n.resuming && !resumed {
		n.table.observer.nodeSocketLost(n) // the requests so far have assumed too much
		n.restoreRequests(false)
	}
	n.loggingIn = false
	n.table.sessions.LoggingIn(n.stub, false)
	n.table.observer.nodeAdmitted(n)
}

func (n *nodeConn) connected(resumed bool) {
	t := n.table
	t.observer.nodeSocketLost(n) // the socket is new, even if the host did not report the loss of the previous one
	n.live = true
	n.liveSince = t.now
	n.probeJob = 0
	n.stopTimer()
	t.sessions.RelayOpened(n.stub)
	if !resumed {
		t.sessions.PostponeChecks(n.stub, t.numbers.Return)
	}
	n.restoreRequests(resumed)
}

// restoreRequests sends the registrations, subscriptions and lookups that the node may lack.
func (n *nodeConn) restoreRequests(resumed bool) {
	if !resumed && n.serves(n.table.config.Runtime.Domain()) {
		n.table.resolver.ForgetServices() // a restarted node may have a new key, which its handshake names
	}
	n.unsubscribing.connected(resumed)
	n.renewWatches()
	n.table.observer.nodeConnected(n, resumed)
}

// renewWatches subscribes to all watched addresses. A resumed connection needs that too, because the node lacks the
// watches that began during the outage or were lost with the socket. It ignores those that it has.
func (n *nodeConn) renewWatches() {
	const batch = 1000 // keeps a request below the node's message size limit
	watched := n.watched.addresses()
	for i := 0; i < len(watched); i += batch {
		end := min(i+batch, len(watched))
		n.subscribe(nil, watched[i:end:end]...)
	}
}

func (n *nodeConn) disconnected(ev *StubChanged) {
	t := n.table
	if n.isAdmitted() && t.now >= n.liveSince+t.numbers.Settled {
		n.tries = 0
	}
	fellSilent := n.isAdmitted() && ev.Reason == "timed-out"
	n.socketLost()
	switch {
	case ev.Status == StatusFailed:
		n.failed = "no-message-node"
		if ev.Reason == superseded {
			n.failed = superseded
		}
		n.stopTimer()
		t.observer.nodeFailed(n)
	case fellSilent: // the timeout has already served as a backoff, and the host may have another socket ready
		t.emit(&ConnectStub{Stub: n.stub})
	case n.due == 0:
		t.timers.set(n, n.drawNextAttempt())
		n.tries++
	}
}

// drawNextAttempt returns a random time for the next attempt to reconnect.
func (n *nodeConn) drawNextAttempt() uint64 {
	t := n.table
	longest := backoff(t.numbers.Reconnect, n.tries, t.numbers.ReconnectMax)
	if t.now < n.lostAt+t.numbers.Soon { // the node is probably only restarting
		longest = min(longest, t.numbers.ReconnectSoon)
	}
	due := t.now + 1 + t.random.Below(longest)
	window := n.lostAt + returnWindowStart
	if t.now < window && due > window+returnWindowLength {
		return window + t.random.Below(returnWindowLength)
	}
	return due
}

func (n *nodeConn) socketLost() {
	t := n.table
	if n.isAdmitted() {
		n.lostAt = t.now
	}
	n.live = false
	n.loggingIn = false
	if n.probeJob != 0 {
		n.endProbe()
	}
	n.unsubscribing.socketLost()
	t.sessions.RelayGone(n.stub)
	t.observer.nodeSocketLost(n)
}

// timeout reconnects, because either the backoff has ended or the liveness probe was not answered.
func (n *nodeConn) timeout() {
	if n.live {
		t := n.table
		if n.serves(t.config.Runtime.Domain()) {
			postponed := t.awaitNode(n, t.numbers.Probe)
			if postponed {
				return
			}
		}
		n.socketLost()
	}
	n.table.emit(&ConnectStub{Stub: n.stub})
}

// probe tests the connection after a network change, which can kill a socket silently. Any answer to its registry query
// proves that the socket works. If the node is disconnected, probe reconnects at once.
func (n *nodeConn) probe() {
	t := n.table
	switch {
	case n.failed != "" || n.probeJob != 0:
	case n.live:
		n.probeJob = t.jobs.start(n)
		n.query(n.probeJob, address.MustParse("hyperty://"+n.domain+"/"+t.config.Runtime.ID()))
		t.timers.set(n, t.now+t.numbers.Probe)
	default:
		n.tries = 0
		n.stopTimer()
		t.emit(&ConnectStub{Stub: n.stub})
	}
}

func (n *nodeConn) sentTo() *nodeConn          { return n }
func (n *nodeConn) answered(*RegistryAnswered) { n.endProbe() }

func (n *nodeConn) endProbe() {
	n.probeJob = 0
	n.stopTimer()
}

// forward sends a plain message at once, or queues it until the node is connected. It rejects the message if the queue
// is full or the connection has failed for good.
func (n *nodeConn) forward(m *message) {
	t := n.table
	switch {
	case n.isAdmitted():
		f := t.forwards.Lend()
		if f == nil {
			f = t.forwards.Add(new(Forward))
		}
		*f = Forward{Msg: m.msg, Stub: n.stub}
		t.emit(f)
		m.forwarded()
	case n.failed != "":
		m.reject(n.failed, false)
	case n.queue.full(m, &t.numbers):
		m.reject("too-many", false)
	default:
		n.queue.add(m)
		m.waitIn(n, m.deadline, "no-message-node")
	}
}

func (n *nodeConn) remove(m *message) { n.queue.remove(m) }

func (n *nodeConn) flush() {
	for _, m := range n.queue.take() {
		n.forward(m)
	}
}

// rejectQueued rejects all queued messages after the connection has failed for good. If a duplicate instance has
// superseded this runtime, the messages count as possibly delivered, because the duplicate may have started from a
// saved state that contains them.
func (n *nodeConn) rejectQueued() {
	for _, m := range n.queue.list() {
		m.reject(n.failed, n.failed == superseded || m.reachedListener())
	}
}

func (n *nodeConn) restoreQueued(m *message) {
	n.queue.add(m)
	m.restoreHolder(n)
}

// query asks the node's registry about an entity.
func (n *nodeConn) query(id uint64, entity address.Address) {
	registry := address.MustParse(registryPrefix + n.domain)
	n.table.emit(&QueryRegistry{Job: id, Stub: n.stub, Registry: registry, Resource: entity})
}

// subscribe sends a subscription request and returns its job number. The answer goes to j, if j is not nil. While the
// node is disconnected, subscribe sends nothing and returns 0.
func (n *nodeConn) subscribe(j job, addresses ...address.Address) (id uint64) {
	for _, a := range addresses {
		n.withdrawUnsubscribe(a)
	}
	if n.live {
		id = n.table.jobs.start(j)
		n.table.emit(&Subscribe{Job: id, Stub: n.stub, Addresses: addresses})
	}
	return id
}

// unsubscribe ends a subscription. The request is repeated on each resumed connection until the node answers it.
// A listener and a lookup can share the subscription to <entity>/registration, which then lasts until both have ended.
func (n *nodeConn) unsubscribe(a address.Address) {
	if n.watched.index(a) < 0 && !n.table.resolver.ListensAt(a) {
		n.unsubscribing.add(n, a)
	}
}

// withdrawUnsubscribe stops repeating the request for an address that is wanted again.
func (n *nodeConn) withdrawUnsubscribe(a address.Address) { n.unsubscribing.withdraw(a) }

// watch subscribes to an address until unwatch is called. The subscription is renewed after each reconnect.
func (n *nodeConn) watch(j job, a address.Address) (id uint64) {
	n.watched.add(a)
	return n.subscribe(j, a)
}

func (n *nodeConn) unwatch(a address.Address) {
	removed := n.watched.remove(a)
	if removed {
		n.unsubscribe(a)
	}
}
