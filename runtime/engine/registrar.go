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
	changes snapshot.List // of active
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
		r.open(name).addListeners(1)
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
	if reg := r.active[name]; reg != nil {
		return reg
	}
	reg := &registration{timer: timer{id: r.ids.nextObject()}, registrar: r, name: name}
	reg.node = r.nodes.open(name.Domain())
	r.active[name] = reg
	if d := r.leaving[name]; d != nil {
		delete(r.leaving, name)
		r.jobs.cancel(d.job)
	}
	reg.node.withdrawUnsubscribe(name)
	reg.register()
	return reg
}

// remove stops listening at an address. Removing the last endpoint of a name also deletes the name's registry entry or
// subscription.
func (r *registrar) remove(a address.Address) {
	if !r.resolver.ListensAt(a) {
		return
	}
	r.resolver.Unlisten(a)
	r.resolver.Forget(a.Entity())
	reg := r.active[r.publicName(a)]
	if reg == nil {
		return
	}
	reg.addListeners(-1)
	if reg.listeners > 0 {
		return
	}
	delete(r.active, reg.name)
	r.resolver.SetRefused(reg.name, false)
	r.jobs.cancel(reg.job)
	reg.stopTimer()
	switch {
	case reg.isSubscription():
		reg.node.unsubscribe(reg.name)
	case len(r.leaving) < r.numbers.Endpoints: // otherwise the entry is left to expire
		d := &deregistration{id: r.ids.nextObject(), registrar: r, name: reg.name, node: reg.node}
		r.leaving[reg.name] = d
		d.send()
	}
}

// names returns the names that the registry has confirmed, oldest first.
func (r *registrar) names() (names []address.Address) {
	for _, reg := range inOrder(r.active) {
		if (reg.phase == registered || reg.phase == refreshing) && !reg.isSubscription() {
			names = append(names, reg.name)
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
	for _, reg := range inOrder(r.active) {
		switch {
		case reg.node != n:
		case !resumed:
			reg.register()
		case !reg.isSubscription():
			reg.refresh()
		case reg.phase != registered: // the node has kept only the subscriptions that reached it
			reg.register()
		}
	}
}

func (r *registrar) nodeSocketLost(n *nodeConn) {
	for _, d := range r.leaving {
		if d.node == n {
			d.job = 0
		}
	}
	for _, reg := range inOrder(r.active) {
		if reg.node != n {
			continue
		}
		// A confirmed subscription stays confirmed, in case the next socket resumes the connection.
		if !reg.isSubscription() || reg.phase != registered {
			reg.phase = unregistered
		}
		reg.mark()
		reg.job = 0
		reg.stopTimer()
	}
}

// restarted forgets the previous run's endpoints. Pending deregistrations continue.
func (r *registrar) restarted() {
	for _, reg := range r.active {
		reg.stopTimer()
		r.resolver.SetRefused(reg.name, false)
	}
	clear(r.active)
	for _, d := range r.leaving {
		d.job = 0
	}
}

func (r *registrar) snapshot(c *snapshot.Codec) {
	all := func() []*registration { return inOrder(r.active) }
	key := func(reg *registration) uint64 { return keyIf(r.active[reg.name] == reg, reg.id) }
	snapshot.Entries(c, &r.changes, len(r.active), all, key, func(reg *registration) {
		if c.Reading() {
			reg = &registration{registrar: r}
		}
		snapshotNumbers(c, &reg.id, &reg.job, &reg.tries, &reg.due)
		c.Address(&reg.name)
		c.Int(&reg.listeners)
		c.Byte((*uint8)(&reg.phase))
		r.nodes.snapshotRef(c, &reg.node)
		if refused := r.resolver.Refused(reg.name); c.Since(11) {
			c.Bool(&refused)
			if c.Reading() && refused {
				r.resolver.SetRefused(reg.name, true)
			}
		}
		if c.Reading() {
			r.active[reg.name] = reg
			r.timers.set(reg, reg.due)
			r.jobs.expect(reg.job, reg)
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
