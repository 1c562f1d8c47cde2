package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// flightTable counts the messages that are in flight in sessions, by recipient and peer. Order is guaranteed only
// within one session. So when a name moves or the policy changes, new messages that would take another session wait
// until the earlier messages have finished.
//
// resolver.Resolver.Era gives the version of the policy. A message is stale if it was routed under an earlier version.
type flightTable struct {
	*env
	onDrained func(entity, peer address.Address) // called when no message to entity is pending at peer any more

	byEntity map[address.Address]*flight // head of the linked list of each entity's flights
	toNames  int                         // flights to entities that can move, as a runtime cannot
	// last is the flight that was used most recently. It is kept even when empty, since it is usually needed next.
	last          *flight
	lastRoute     uint64 // number of the route that selected last
	policyVersion uint64 // current policy version
	stale         int    // number of stale messages in flight
	staleFinished bool   // a stale message has finished since the last takeStaleFinished
}

// flight counts the messages in flight to one entity at one peer.
type flight struct {
	entity, peer address.Address
	next         *flight    // flight to the same entity at another peer
	unsettled    pathCounts // messages that await an outcome
	late         pathCounts // messages that have expired but may still arrive
	stale        pathCounts // unsettled and late messages that were routed under an earlier version
}

// pathSet says which paths a message may use. Each set has its own session with a peer.
type pathSet uint8

const (
	relayOnly pathSet = iota
	anyPath
	directOnly
)

func pathSetOf(r *resolver.Route) pathSet {
	switch {
	case r.Only:
		return directOnly
	case r.Direct:
		return anyPath
	}
	return relayOnly
}

// pathCounts holds a message count for each pathSet.
type pathCounts [directOnly + 1]int

func (c *pathCounts) total() int { return c[relayOnly] + c[anyPath] + c[directOnly] }

func (f *flight) pending() int { return f.unsettled.total() }
func (f *flight) empty() bool  { return f.pending()+f.late.total() == 0 }

// add counts a message that a session has accepted.
func (t *flightTable) add(m *message, r *resolver.Route) {
	m.peer = r.Peer
	m.pathSet = pathSetOf(r)
	m.policyVersion = t.policyVersion
	if r.Number != t.lastRoute || t.last == nil {
		t.open(m.to.Entity(), m.peer)
		t.lastRoute = r.Number
	}
	m.flight = t.last
	m.flight.unsettled[m.pathSet]++
}

// restore counts a message that was read from a snapshot.
func (t *flightTable) restore(m *message) {
	m.flight = t.open(m.to.Entity(), m.peer)
	if m.late {
		m.flight.late[m.pathSet]++
	} else {
		m.flight.unsettled[m.pathSet]++
	}
	if m.policyVersion != t.policyVersion {
		m.flight.stale[m.pathSet]++
		t.stale++
	}
}

// open finds or creates a flight and caches it in t.last. It deletes the previously cached flight if that is empty.
func (t *flightTable) open(entity, peer address.Address) *flight {
	if f := t.last; f != nil {
		if f.entity == entity && f.peer == peer {
			return f
		}
		if f.empty() {
			t.unlink(f)
		}
	}
	t.last = t.find(entity, peer)
	if t.last == nil {
		t.last = &flight{entity: entity, peer: peer, next: t.byEntity[entity]}
		t.byEntity[entity] = t.last
		if !entity.IsRuntime() {
			t.toNames++
		}
	}
	return t.last
}

func (t *flightTable) find(entity, peer address.Address) *flight {
	f := t.byEntity[entity]
	for f != nil && f.peer != peer {
		f = f.next
	}
	return f
}

func (t *flightTable) unlink(f *flight) {
	if !f.entity.IsRuntime() {
		t.toNames--
	}
	before := t.byEntity[f.entity]
	switch {
	case before != f:
		for before.next != f {
			before = before.next
		}
		before.next = f.next
	case f.next == nil:
		delete(t.byEntity, f.entity)
	default:
		t.byEntity[f.entity] = f.next
	}
}

// remove stops counting a message as pending. A late message is counted as late until removeLate is called.
func (t *flightTable) remove(m *message) {
	f := m.flight
	f.unsettled[m.pathSet]--
	if m.late {
		f.late[m.pathSet]++
	} else {
		t.finish(m)
	}
	if f.pending() == 0 {
		t.onDrained(f.entity, f.peer)
	}
}

func (t *flightTable) removeLate(m *message) {
	m.flight.late[m.pathSet]--
	t.finish(m)
}

// finish updates the stale counters for a message that can no longer arrive, and deletes its flight if that is empty
// and not cached.
func (t *flightTable) finish(m *message) {
	f := m.flight
	if m.policyVersion != t.policyVersion {
		f.stale[m.pathSet]--
		t.stale--
		t.staleFinished = true
	}
	if f != t.last && f.empty() {
		t.unlink(f)
	}
}

// anyStale reports whether messages are in flight that the current policy might route differently. If the policy
// version has changed, anyStale first marks all messages in flight as stale.
func (t *flightTable) anyStale() bool {
	if policyVersion := t.resolver.Era(); policyVersion != t.policyVersion {
		t.policyVersion = policyVersion
		t.stale = 0
		for _, f := range t.byEntity {
			for ; f != nil; f = f.next {
				for i := range f.stale {
					f.stale[i] = f.unsettled[i] + f.late[i]
				}
				t.stale += f.stale.total()
			}
		}
	}
	return t.stale != 0
}

// wouldOvertake reports whether a message on route r could overtake stale messages to the entity, because they are in a
// session with a different pathSet.
func (t *flightTable) wouldOvertake(entity address.Address, r *resolver.Route) bool {
	f := t.find(entity, r.Peer)
	return f != nil && f.stale.total() > f.stale[pathSetOf(r)]
}

// takeStaleFinished reports whether a stale message has finished since the last call.
func (t *flightTable) takeStaleFinished() (left bool) {
	left = t.staleFinished
	t.staleFinished = false
	return left
}

// previousOwner returns a runtime other than owner at which messages to the entity are pending, or zero.
func (t *flightTable) previousOwner(entity, owner address.Address) (peer address.Address) {
	for f := t.byEntity[entity]; f != nil; f = f.next {
		if f.peer != owner && f.pending() > 0 && (peer.IsZero() || f.peer.Less(peer)) {
			peer = f.peer
		}
	}
	return peer
}

// namesAt returns, sorted, the names to which messages are pending at a peer.
func (t *flightTable) namesAt(peer address.Address) (all []address.Address) {
	if t.toNames == 0 {
		return nil // spares a node's services a scan of all clients for each one that leaves
	}
	for entity := range t.byEntity {
		if f := t.find(entity, peer); f != nil && f.pending() > 0 && !entity.IsRuntime() {
			all = append(all, entity)
		}
	}
	order.Sort(len(all),
		func(i, j int) bool { return all[i].Less(all[j]) },
		func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// busyPeers returns a map that is true for each peer at which messages are pending.
func (t *flightTable) busyPeers() map[address.Address]bool {
	busy := map[address.Address]bool{}
	for _, f := range t.byEntity {
		for ; f != nil; f = f.next {
			busy[f.peer] = busy[f.peer] || f.pending() > 0
		}
	}
	return busy
}

// snapshot writes or reads only the policy version. The outbox rebuilds the counters by calling restore for each
// message.
func (t *flightTable) snapshot(c *snapshot.Codec) { c.Uint64(&t.policyVersion) }
