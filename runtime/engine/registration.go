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
// retries span the five minutes for which a deploy may keep both runs, because requests wait once the name is free.
const steadyRetries = 150

type registrationPhase uint8

const (
	unregistered registrationPhase = iota
	registering
	registered
	refreshing
	denied // refused by the node, but still retried because the name may become free
)

func (reg *registration) mark()                { reg.registrar.changes.Mark(reg.id, reg) }
func (reg *registration) sentTo() *nodeConn    { return reg.node }
func (reg *registration) isSubscription() bool { return reg.name.Class() == address.Publish }

func (reg *registration) addListeners(n int) {
	reg.mark()
	reg.listeners += n
}

func (reg *registration) register() {
	if !reg.node.isLive() {
		return
	}
	r := reg.registrar
	reg.phase = registering
	if reg.isSubscription() {
		reg.job = reg.node.subscribe(reg, reg.name)
	} else {
		reg.job = r.jobs.start(reg)
		r.emit(&RegisterEndpoint{Job: reg.job, Stub: reg.node.stubID(), Address: reg.name, Expires: r.numbers.Expires})
	}
	r.timers.set(reg, r.now+r.numbers.Read)
}

func (reg *registration) refresh() {
	r := reg.registrar
	reg.phase = refreshing
	reg.job = r.jobs.start(reg)
	r.emit(&RefreshEndpoint{Job: reg.job, Stub: reg.node.stubID(), Address: reg.name})
	r.timers.set(reg, r.now+r.numbers.Read)
}

func (reg *registration) answered(a *RegistryAnswered) {
	r := reg.registrar
	reg.job = 0
	reg.stopTimer()
	switch {
	case a.Code == codeOK:
		isNew := reg.phase == registering
		reg.phase = registered
		reg.tries = 0
		if reg.isSubscription() {
			return
		}
		r.timers.set(reg, r.now+r.numbers.Expires*1000/3)
		if r.resolver.Refused(reg.name) {
			r.resolver.SetRefused(reg.name, false)
			r.resolver.Forget(reg.name)
			r.onRegained(reg.name)
		}
		if isNew {
			r.onRegistered(reg.name)
		}
	case a.Code == codeNotFound && reg.phase == refreshing:
		reg.register()
	case a.Code >= codeBadRequest && a.Code < codeServerError && a.Code != codeOffline:
		if a.Code == codeForbidden && reg.tries == 0 {
			r.emit(&RefuseEndpoint{Address: reg.name, Reason: "name-taken"})
		}
		r.resolver.SetRefused(reg.name, !reg.isSubscription())
		reg.retryLater(denied)
		if a.Code == codeForbidden && reg.tries <= steadyRetries {
			r.timers.set(reg, r.now+r.numbers.Again)
		}
	default:
		reg.retryLater(unregistered)
	}
}

func (reg *registration) retryLater(phase registrationPhase) {
	r := reg.registrar
	reg.phase = phase
	reg.job = 0
	r.timers.set(reg, r.now+backoff(r.numbers.Again, reg.tries, r.numbers.AgainMost))
	reg.tries++
}

func (reg *registration) timeout() {
	if !reg.node.isLive() {
		return
	}
	switch reg.phase {
	case registering, refreshing:
		postponed := reg.registrar.awaitNode(reg, reg.registrar.numbers.Read)
		if !postponed {
			reg.registrar.jobs.cancel(reg.job)
			reg.retryLater(unregistered)
		}
	case unregistered, denied:
		reg.register()
	case registered:
		reg.refresh()
	}
}

// deregistration deletes a registry entry. It is sent again after each reconnect until the node answers.
type deregistration struct {
	unmarked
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
