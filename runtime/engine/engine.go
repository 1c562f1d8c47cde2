package engine

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// Instant is a point in time in milliseconds, on the host's monotonic clock.
type Instant uint64

// Config is the initial configuration of an Engine.
type Config struct {
	Runtime address.Address // URL of this runtime
	Wall    uint64          // wall clock at the start, in ms since 1970
	Seed    uint64          // source of all randomness
	Domains []string        // domains, besides the runtime's own, whose nodes may be used
	Direct  bool            // the host can make peer connections
	Quiet   bool            // suppresses Routed effects for outgoing messages
	Entries int             // limit on cached registry entries, and on local endpoints; 0 means 100,000
	Compact bool            // suits a host that stores the state after most steps, and keeps the state small
	// Resident lifts those limits of Compact that concern all peers together. It is for a host that stays in memory and
	// stores only changes.
	Resident bool
}

// Engine is the routing core. It dispatches events to its parts and connects the parts to each other. An Engine is not
// safe for concurrent use.
type Engine struct {
	env
	outbox     outbox
	router     router
	flights    flightTable
	routes     routeLog
	lookups    lookupTable
	registrar  registrar
	nodes      nodeTable
	peers      peerTable
	inbox      inbox
	senders    senderTable
	grace      restartGrace
	deliveries deliveries
	policy     policyGate

	records snapshot.Series
	wakeAt  uint64 // time of the last Wake effect; 0 if no wake-up is pending
	wake    Wake   // reused by every Step
	closed  bool
}

// New returns an Engine and its initial effects, which connect it to the node of its own domain. New fails if c.Runtime
// is not a runtime URL.
func New(c Config) (*Engine, []Effect, error) {
	if !c.Runtime.IsRuntime() {
		return nil, nil, errors.New("engine: runtime: " + c.Runtime.String() + " is not a runtime URL")
	}
	e := assemble(c)
	e.resolver.SetClock(c.Wall)
	e.nodes.open(c.Runtime.Domain())
	effects := e.finish()
	e.effects = nil
	return e, effects, nil
}

// Serve lifts the limits on the number of peers, for a runtime in the process of its node. Call it before the first
// Step. Snapshots do not keep it.
func (e *Engine) Serve() { e.nodes.serve() }

// LiveSessions returns, after Serve, the number of sessions with peers that are connected.
func (e *Engine) LiveSessions() int { return e.sessions.LiveSessions() }

// SetCosts says, after Serve, how LiveSessions and DepartedBytes count.
func (e *Engine) SetCosts(c session.Costs) { e.sessions.SetCosts(c) }

// DepartedBytes estimates, after Serve, the memory that is held for peers that have left.
func (e *Engine) DepartedBytes() int { return e.sessions.DepartedBytes() }

// Shed asks the next Step to lower DepartedBytes by this much.
func (e *Engine) Shed(bytes int) { e.sessions.Shed(bytes) }

func (c *Config) sessionNumbers() session.Numbers {
	n := session.DefaultNumbers()
	if c.Compact {
		n.Compact()
	}
	if c.Compact && !c.Resident {
		n.Small()
	}
	return n
}

// assemble creates the parts and gives each one the parts that it calls.
func assemble(c Config) *Engine {
	n := DefaultNumbers()
	if c.Entries > 0 {
		n.Endpoints = c.Entries
		n.Resolver.Entries = c.Entries
	}
	n.Session = c.sessionNumbers()
	source := random.New(c.Seed)
	e := &Engine{env: env{
		config: c, numbers: n, random: source,
		resolver: resolver.New(c.Runtime, c.Domains, c.Direct, c.Seed, n.Resolver),
		sessions: session.New(c.Runtime, c.Wall, source, n.Session),
		jobs:     jobTable{pending: map[uint64]job{}},
	}}
	e.sessions.SetRelayOnly(!c.Direct)
	v := &e.env
	e.outbox = outbox{env: v, router: &e.router, flights: &e.flights, deliveries: &e.deliveries}
	e.router = router{
		env: v, flights: &e.flights, routes: &e.routes, lookups: &e.lookups, nodes: &e.nodes, peers: &e.peers,
		deliveries: &e.deliveries, policy: &e.policy,
	}
	e.flights = flightTable{env: v, onDrained: e.lookups.drained, byEntity: map[address.Address]*flight{}}
	e.routes = routeLog{env: v, peers: &e.peers, byFlow: map[flow]*loggedRoute{}}
	e.lookups = lookupTable{
		env: v, nodes: &e.nodes, flights: &e.flights, senders: &e.senders, routes: &e.routes, recall: e.router.recall,
		byEntity: map[address.Address]*lookup{}, windows: map[*nodeConn]*queryWindow{},
	}
	e.registrar = registrar{
		env: v, nodes: &e.nodes, onRegistered: e.peers.advertise, onRegained: e.lookups.movedHere,
		active: map[address.Address]*registration{}, leaving: map[address.Address]*deregistration{},
	}
	e.nodes = nodeTable{env: v, observer: e}
	e.peers = peerTable{
		env: v, nodes: &e.nodes, flights: &e.flights, localNames: e.registrar.names,
		byPeer: map[address.Address]*peerConn{}, byStub: map[uint64]*peerConn{},
		holding: map[address.Address]*peerConn{},
	}
	e.inbox = inbox{
		env: v, nodes: &e.nodes, senders: &e.senders, grace: &e.grace, policy: &e.policy, deliveries: &e.deliveries,
	}
	e.senders = senderTable{
		env: v, lookups: &e.lookups, inbox: &e.inbox,
		byName: map[address.Address][]*claim{}, perPeer: map[address.Address]int{},
	}
	e.grace = restartGrace{env: v, inbox: &e.inbox}
	e.deliveries = deliveries{env: v, onAccepted: e.peers.messageAccepted}
	e.policy = policyGate{env: v, inbox: &e.inbox}
	return e
}

// Step advances the clock to now, applies the events in order, fires the timers that are due, and returns the resulting
// effects. A now that is earlier than a previous one leaves the clock unchanged.
//
// The next Step reuses the returned slice and the effects in it, so the caller must copy what it keeps. Step never
// fails: it ignores an event that makes no sense. After Closing, it ignores every event until Restored.
func (e *Engine) Step(now Instant, events ...Event) []Effect {
	e.effects = e.effects[:0]
	e.deliveries.beginStep()
	e.nodes.beginStep()
	e.outbox.beginStep()
	e.now = max(e.now, uint64(now))
	e.resolver.Advance(e.now)
	e.sessions.Advance(e.now)
	for i := 0; i < len(events); i++ {
		ev := events[i]
		if _, restored := ev.(*Restored); e.closed && !restored {
			continue
		}
		if _, taken := ev.(*DeliveryTaken); taken {
			i += e.deliveries.taken(events[i:]) - 1
			continue
		}
		e.handle(ev)
		if e.sessions.Acted() {
			received, isFrame := ev.(*FrameReceived)
			e.handleSessionActions(!isFrame || !received.Internal)
		}
	}
	return e.finish()
}

// finish ends a Step. It fires the due timers, flushes the sessions until they have nothing left to do, and returns the
// effects of the Step.
func (e *Engine) finish() []Effect {
	if !e.closed {
		e.timers.fire(e.now)
		for busy := true; busy; {
			e.sessions.Flush()
			acted := e.handleSessionActions(true)
			busy = e.peers.releaseReady() || acted
		}
	}
	e.peers.sendOffers()
	e.requestWake()
	return e.effects
}

// requestWake emits Wake if the earliest timer of the engine and its sessions differs from the host's timer.
func (e *Engine) requestWake() {
	at := uint64(0)
	if !e.closed {
		at = e.sessions.Wake()
		if due := e.timers.next(); due != 0 && (at == 0 || due < at) {
			at = due
		}
	}
	if e.wakeAt <= e.now {
		e.wakeAt = 0 // the host's timer has fired
	}
	if at != e.wakeAt {
		e.wakeAt = at
		e.wake.At = Instant(at)
		e.emit(&e.wake)
	}
}

// restarted begins a new run of the program from the state of the previous run. Unsettled messages continue. State that
// refers to something the previous host held (sockets, listeners, received chunks) is dropped.
func (e *Engine) restarted(ev *Restored) {
	e.random.Reseed(ev.Seed)
	e.config.Wall = ev.Wall - min(ev.Wall, e.now)
	e.config.Seed = ev.Seed
	e.config.Domains = ev.Domains
	e.config.Direct = ev.Direct
	e.config.Quiet = ev.Quiet
	e.config.Resident = ev.Resident
	e.numbers.Session = e.config.sessionNumbers()
	e.sessions.SetTotals(&e.numbers.Session)
	e.wakeAt = 0
	e.closed = false
	previous := e.resolver // its successor makes the next record whole, so nothing below needs a mark
	e.resolver = resolver.New(e.config.Runtime, e.config.Domains, e.config.Direct, e.config.Seed, e.numbers.Resolver)
	e.resolver.Advance(e.now)
	e.resolver.Succeed(previous)
	e.resolver.SetClock(ev.Wall)
	e.jobs.restarted()
	e.routes.restarted()
	newStubs := e.nodes.restarted()
	e.sessions.SetRelayOnly(!ev.Direct)
	e.sessions.Restored(ev.Wall, func(stub uint64) uint64 { return newStubs[stub] })
	e.registrar.restarted()
	e.grace.restarted(previous)
	e.deliveries.restarted()
	e.outbox.restarted()
	e.senders.restarted()
	e.lookups.restarted()
	e.policy.restarted()
	e.peers.restarted()
}

// close rejects all pending messages and closes all connections.
func (e *Engine) close() {
	e.sessions.Close()
	e.handleSessionActions(true)
	e.outbox.close()
	e.peers.close()
	e.nodes.close()
	e.closed = true
}
