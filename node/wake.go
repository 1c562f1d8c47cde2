package node

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	wakeTimeout  = 3 * time.Second // below the 5 s that a runtime waits for the registry
	wakeInterval = 2 * time.Second
	maxHeldReads = 4096
)

// A Waker connects runtimes on demand, such as Durable Objects. Its methods must not block.
type Waker interface {
	// Serves reports whether a bare name, such as room-1, belongs to such a runtime.
	Serves(name string) bool
	// Wake starts connecting the name's runtime, unless it is connected.
	Wake(name string)
}

// Wake asks Config.Waker to connect the runtime of a name that it serves. In a cluster, the request goes to the node to
// which the runtime is connected, or else to the node that the name is assigned to.
func (n *Node) Wake(name string) { n.wakeups.wake(name) }

// Dials reports whether Wake would ask this node's Waker, and not that of another node.
func (n *Node) Dials(name string) bool { return !n.cutOff() && n.wakeups.dialler(name) == nil }

// RenewNames keeps the registry entries of a name's runtime from expiring. It is for a Waker whose runtime is connected
// but suspended.
func (n *Node) RenewNames(name string) {
	if owner := n.wakeups.owner(name); !owner.IsZero() {
		n.registry.Renew(owner)
	}
}

// wakeups asks the Waker to connect runtimes, and delays the requests that wait for those runtimes.
type wakeups struct {
	node *Node
	held atomic.Int64 // number of delayed registry reads
}

func newWakeups(n *Node) *wakeups { return &wakeups{node: n} }

func (w *wakeups) wake(name string) {
	n := w.node
	if n.config.Waker == nil || n.cutOff() {
		return
	}
	if peer := w.dialler(name); peer != nil {
		peer.Send(mesh.Wake, []byte(name))
		return
	}
	n.config.Waker.Wake(name)
}

// dialler returns the node that connects a name's runtime, or nil for this one.
func (w *wakeups) dialler(name string) *mesh.Peer {
	n := w.node
	if !n.clustered() {
		return nil
	}
	_, local, remote := n.routes.locate(w.owner(name))
	switch {
	case remote.connected():
		return remote.peer
	case local != nil && local.route.connected():
		return nil
	}
	return n.mesh.Assignee(name)
}

func (w *wakeups) owner(name string) address.Address {
	entity, _ := address.Parse("hyperty://" + w.node.config.Domain + "/" + name)
	owner, _ := w.node.registry.Registered(entity)
	return owner
}

func (w *wakeups) wakeable(entity address.Address) bool {
	c := &w.node.config
	return c.Waker != nil && entity.Scheme() == "hyperty" && entity.Domain() == c.Domain &&
		entity == entity.Entity() && c.Waker.Serves(entity.ID())
}

// absent reports whether the Waker serves an entity that is not registered.
func (w *wakeups) absent(entity address.Address) bool {
	if !w.wakeable(entity) {
		return false
	}
	owner, _ := w.node.registry.Registered(entity)
	return owner.IsZero()
}

// start wakes an entity if the Waker serves it, and reports whether the caller has to wait for its registration.
func (w *wakeups) start(entity address.Address) bool {
	if !w.wakeable(entity) {
		return false
	}
	w.wake(entity.ID())
	return w.absent(entity)
}

// A registrationSignal is an engine.Receiver that signals the arrival of a message and discards the content.
type registrationSignal chan struct{}

func (s registrationSignal) Receive([]byte) bool {
	select {
	case s <- struct{}{}:
	default:
	}
	return true
}

// awaitRegistration waits until a deadline for an entity to have a live registry entry, and reports whether it has.
func (w *wakeups) awaitRegistration(entity address.Address, deadline time.Time) bool {
	changed := make(registrationSignal, 1)
	topic := entity.Join("registration")
	if w.node.config.Engine.Subscribe(topic, changed) != nil {
		return false
	}
	defer w.node.config.Engine.Unsubscribe(topic, changed)
	timeout := time.After(time.Until(deadline))
	for {
		if owner, _ := w.node.registry.Registered(entity); !owner.IsZero() {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		}
	}
}

// whileWatched wakes an entity every wakeInterval until stop is called, if topic is the entity's /registration address.
// A sender with messages for an offline entity subscribes to that address and does not query the registry again, so
// nothing else would wake the entity.
func (w *wakeups) whileWatched(topic address.Address, by *auth.Login) (stop func()) {
	entity := topic.Entity()
	if !w.wakeable(entity) || topic != entity.Join("registration") || !by.MayWake(entity.ID()) {
		return func() {}
	}
	var stopped atomic.Bool
	var repeat func()
	repeat = func() {
		if !stopped.Load() {
			w.wake(entity.ID())
			w.node.tasks.after(wakeInterval, repeat)
		}
	}
	w.node.tasks.after(wakeInterval, repeat)
	return func() { stopped.Store(true) }
}

// hold wakes an entity, and calls done on another goroutine when the entity has registered or wakeTimeout has passed.
// It reports false, and does not call done, if there is nothing to wait for or maxHeldReads calls are already waiting.
func (w *wakeups) hold(entity address.Address, done func(registered bool)) bool {
	waking := w.start(entity)
	if !waking || w.held.Load() >= maxHeldReads {
		return false
	}
	w.held.Add(1)
	w.node.tasks.start(func() {
		defer w.held.Add(-1)
		done(w.awaitRegistration(entity, time.Now().Add(wakeTimeout)))
	})
	return true
}
