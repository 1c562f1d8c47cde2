package engine

import "github.com/hyroute/hyroute/runtime/address"

// registration maintains either the registry entry of one entity or the subscription to one publish address. All
// endpoints at and below an entity share its registration.
type registration struct {
	timer     // the timeout of the open request, the next retry, or the next refresh
	registrar *registrar

	name      address.Address
	node      *nodeConn
	listeners int // number of local endpoints that share the registration
	phase     registrationPhase
	job       uint64
	tries     uint64
}

// steadyRetries is how often a name that is taken is retried at a fixed interval before the backoff applies. These
// retries span the 10 s for which a node reserves a dead owner's name, so that a restarted program gets its name back
// before requests time out.
const steadyRetries = 6

type registrationPhase uint8

const (
	unregistered registrationPhase = iota
	registering
	registered
	refreshing
	denied // refused by the node, but still retried because the name may become free
)

func (g *registration) sentTo() *nodeConn    { return g.node }
func (g *registration) isSubscription() bool { return g.name.Class() == address.Publish }

func (g *registration) register() {
	if !g.node.isLive() {
		return
	}
	r := g.registrar
	g.phase = registering
	if g.isSubscription() {
		g.job = g.node.subscribe(g, g.name)
	} else {
		g.job = r.jobs.start(g)
		r.emit(&RegisterEndpoint{Job: g.job, Stub: g.node.stubID(), Address: g.name, Expires: r.numbers.Expires})
	}
	r.timers.set(g, r.now+r.numbers.Read)
}

func (g *registration) refresh() {
	r := g.registrar
	g.phase = refreshing
	g.job = r.jobs.start(g)
	r.emit(&RefreshEndpoint{Job: g.job, Stub: g.node.stubID(), Address: g.name})
	r.timers.set(g, r.now+r.numbers.Read)
}

func (g *registration) answered(a *RegistryAnswered) {
	r := g.registrar
	g.job = 0
	g.stopTimer()
	switch {
	case a.Code == codeOK:
		isNew := g.phase == registering
		g.phase = registered
		g.tries = 0
		if g.isSubscription() {
			return
		}
		r.timers.set(g, r.now+r.numbers.Expires*1000/3)
		if r.resolver.Refused(g.name) {
			r.resolver.SetRefused(g.name, false)
			r.resolver.Forget(g.name)
			r.onRegained(g.name)
		}
		if isNew {
			r.onRegistered(g.name)
		}
	case a.Code == codeNotFound && g.phase == refreshing:
		g.register()
	case a.Code >= codeBadRequest && a.Code < codeServerError && a.Code != codeOffline:
		if a.Code == codeForbidden && g.tries == 0 {
			r.emit(&RefuseEndpoint{Address: g.name, Reason: "name-taken"})
		}
		r.resolver.SetRefused(g.name, !g.isSubscription())
		g.retryLater(denied)
		if a.Code == codeForbidden && g.tries <= steadyRetries {
			r.timers.set(g, r.now+r.numbers.Again)
		}
	default:
		g.retryLater(unregistered)
	}
}

func (g *registration) retryLater(phase registrationPhase) {
	r := g.registrar
	g.phase = phase
	g.job = 0
	r.timers.set(g, r.now+backoff(r.numbers.Again, g.tries, r.numbers.AgainMost))
	g.tries++
}

func (g *registration) timeout() {
	if !g.node.isLive() {
		return
	}
	switch g.phase {
	case registering, refreshing:
		g.registrar.jobs.cancel(g.job)
		g.retryLater(unregistered)
	case unregistered, denied:
		g.register()
	case registered:
		g.refresh()
	}
}

// deregistration deletes a registry entry. It is sent again after each reconnect until the node answers.
type deregistration struct {
	id        uint64
	registrar *registrar
	name      address.Address
	node      *nodeConn
	job       uint64
}

func (d *deregistration) number() uint64             { return d.id }
func (d *deregistration) sentTo() *nodeConn          { return d.node }
func (d *deregistration) answered(*RegistryAnswered) { delete(d.registrar.leaving, d.name) }

func (d *deregistration) send() {
	if d.node.isLive() {
		d.job = d.registrar.jobs.start(d)
		d.registrar.emit(&UnregisterEndpoint{Job: d.job, Stub: d.node.stubID(), Address: d.name})
	}
}
