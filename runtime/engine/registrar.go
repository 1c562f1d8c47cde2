package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// registrar keeps the set of local endpoints, and registers or subscribes their names at the nodes.
type registrar struct {
	*env
	nodes        *nodeTable
	onRegistered func(name address.Address) // called when the registry has confirmed a registration
	onRegained   func(name address.Address) // called when the registry grants a name that it had refused

	active  map[address.Address]*registration
	leaving map[address.Address]*deregistration
}

// add starts listening at an address. It returns false if the address is already an endpoint or cannot be one.
func (r *registrar) add(a address.Address) bool {
	if a.IsZero() || r.resolver.ListensAt(a) {
		return false
	}
	if reason := r.check(a); reason != "" {
		r.emit(&RefuseEndpoint{Address: a, Reason: reason})
		return false
	}
	r.resolver.Listen(a)
	if name := r.publicName(a); !name.IsZero() {
		r.open(name).listeners++
	}
	return true
}

// publicName returns the name that must be registered or subscribed so that other runtimes can reach the address a. It
// returns the zero address if no such name is needed.
func (r *registrar) publicName(a address.Address) address.Address {
	if c := a.Class(); a.Within(r.config.Runtime) || c != address.Publish && c != address.Entity {
		return address.Address{}
	}
	return a.KnownAs()
}

// check returns the reason why the address a cannot be an endpoint, or "" if it can.
func (r *registrar) check(a address.Address) (refusal string) {
	switch c := a.Class(); {
	case a.ID() == "*":
		return "unsupported-address" // no runtime may own a whole domain
	case c != address.Publish && c != address.Entity && !a.Within(r.config.Runtime):
		return "unsupported-address" // the address belongs to a node or to another runtime
	case !r.publicName(a).IsZero() && !r.resolver.MayUse(a.Domain()):
		return "refused"
	case r.resolver.Listeners() >= r.numbers.Endpoints:
		return "too-many"
	}
	return ""
}

func (r *registrar) open(name address.Address) *registration {
	if g := r.active[name]; g != nil {
		return g
	}
	g := &registration{timer: timer{id: r.ids.nextObject()}, registrar: r, name: name}
	g.node = r.nodes.open(name.Domain())
	r.active[name] = g
	if d := r.leaving[name]; d != nil {
		delete(r.leaving, name)
		r.jobs.cancel(d.job)
	}
	g.register()
	return g
}

// remove stops listening at an address. Removing the last endpoint of a name also deletes the name's registry entry or
// subscription.
func (r *registrar) remove(a address.Address) {
	if !r.resolver.ListensAt(a) {
		return
	}
	r.resolver.Unlisten(a)
	r.resolver.Forget(a.Entity())
	g := r.active[r.publicName(a)]
	if g == nil {
		return
	}
	g.listeners--
	if g.listeners > 0 {
		return
	}
	delete(r.active, g.name)
	r.resolver.SetRefused(g.name, false)
	r.jobs.cancel(g.job)
	g.stopTimer()
	switch {
	case g.isSubscription():
		g.node.unsubscribe(g.name)
	case len(r.leaving) < r.numbers.Endpoints: // otherwise the entry is left to expire
		d := &deregistration{id: r.ids.nextObject(), registrar: r, name: g.name, node: g.node}
		r.leaving[g.name] = d
		d.send()
	}
}

// names returns the names that the registry has confirmed, oldest first.
func (r *registrar) names() (names []address.Address) {
	for _, g := range inOrder(r.active) {
		if (g.phase == registered || g.phase == refreshing) && !g.isSubscription() {
			names = append(names, g.name)
		}
	}
	return names
}

func (r *registrar) nodeConnected(n *nodeConn, resumed bool) {
	for _, d := range inOrder(r.leaving) {
		if d.node == n {
			d.send()
		}
	}
	for _, g := range inOrder(r.active) {
		switch {
		case g.node != n:
		case !resumed:
			g.register()
		case g.isSubscription():
			g.phase = registered
		default:
			g.refresh()
		}
	}
}

func (r *registrar) nodeSocketLost(n *nodeConn) {
	for _, d := range r.leaving {
		if d.node == n {
			d.job = 0
		}
	}
	for _, g := range r.active {
		if g.node == n {
			g.phase = unregistered
			g.job = 0
			g.stopTimer()
		}
	}
}

// restarted forgets the previous run's endpoints. Pending deregistrations continue.
func (r *registrar) restarted() {
	for _, g := range r.active {
		g.stopTimer()
		r.resolver.SetRefused(g.name, false)
	}
	clear(r.active)
	for _, d := range r.leaving {
		d.job = 0
	}
}

func (r *registrar) snapshotListeners(c *snapshot.Codec) {
	listening := r.resolver.Listening()
	snapshot.Slice(c, &listening, func(a *address.Address) {
		c.Address(a)
		if c.Reading() {
			r.resolver.Listen(*a)
		}
	})
}

func (r *registrar) snapshot(c *snapshot.Codec) {
	snapshotEach(c, inOrder(r.active), func(g *registration) {
		snapshotNumbers(c, &g.id, &g.job, &g.tries, &g.due)
		c.Address(&g.name)
		c.Int(&g.listeners)
		c.Byte((*uint8)(&g.phase))
		r.nodes.snapshotRef(c, &g.node)
		if refused := r.resolver.Refused(g.name); c.Since(11) {
			c.Bool(&refused)
			if c.Reading() && refused {
				r.resolver.SetRefused(g.name, true)
			}
		}
		if c.Reading() {
			g.registrar = r
			r.active[g.name] = g
			r.timers.set(g, g.due)
			r.jobs.expect(g.job, g)
		}
	})
	snapshotEach(c, inOrder(r.leaving), func(d *deregistration) {
		c.Uint64(&d.id)
		c.Address(&d.name)
		c.Uint64(&d.job)
		r.nodes.snapshotRef(c, &d.node)
		if c.Reading() {
			d.registrar = r
			r.leaving[d.name] = d
			r.jobs.expect(d.job, d)
		}
	})
}
