package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// senderTable holds incoming messages until the registry confirms that the sender's name belongs to the runtime that
// they came from. One negative answer is not enough to refuse the messages, because that answer may predate the
// sender's registration.
type senderTable struct {
	*env
	lookups *lookupTable
	inbox   *inbox

	byName  map[address.Address][]*claim
	perPeer map[address.Address]int // number of open claims of each peer
	count   int                     // of all claims
	changes snapshot.List
}

// claim is one runtime's unconfirmed use of a sender name, with the messages that wait for the confirmation. A claim
// does not delay messages from other names or other runtimes.
type claim struct {
	timer // the next query; stopped while an answer is awaited
	table *senderTable

	name, peer address.Address
	tries      uint64
	deniedAt   uint64 // time of the first answer that did not confirm the claim
	held       arrivalQueue
}

// These constants give how long, in ms, a claim is retried after the first answer that did not confirm it.
const (
	retryOwnedName   = 250    // the name may be moving to a new owner
	retryUnknownName = 3000   // the sender may be reconnecting to a restarted node
	retryUndecided   = 20_000 // the registry is silent or busy, or has yet to release a dead owner's name
)

// verify checks that the sender of a message owns its name. If the cache confirms that, the message returns to the
// inbox at once. Otherwise it waits for the registry, or is refused if its peer has too many open claims.
func (t *senderTable) verify(a *arrival) {
	name := a.From.Entity()
	if t.find(name, a.Peer) != nil {
		t.hold(a)
		return
	}
	switch known, _ := t.resolver.Known(name); {
	case known.Runtime == a.Peer:
		t.inbox.resume(a)
	case t.perPeer[a.Peer] >= t.numbers.Claims:
		t.inbox.refuse(a, session.RefuseNotBound)
	default:
		t.hold(a).query()
	}
}

func (t *senderTable) find(name, peer address.Address) *claim {
	for _, c := range t.byName[name] {
		if c.peer == peer {
			return c
		}
	}
	return nil
}

func (t *senderTable) hold(a *arrival) *claim {
	c := t.find(a.From.Entity(), a.Peer)
	if c == nil {
		c = &claim{timer: timer{id: t.ids.nextObject()}, name: a.From.Entity(), peer: a.Peer}
		t.insert(c)
	}
	c.mark()
	c.held.add(a)
	return c
}

func (t *senderTable) insert(c *claim) {
	c.table = t
	t.byName[c.name] = append(t.byName[c.name], c)
	t.perPeer[c.peer]++
	t.count++
}

// names returns the number of distinct names with open claims.
func (t *senderTable) names() int { return len(t.byName) }

// awaits reports whether a claim needs the registry's next answer about a name.
func (t *senderTable) awaits(name address.Address) bool {
	for _, c := range t.byName[name] {
		if c.due == 0 {
			return true
		}
	}
	return false
}

// answered applies the registry's answer to the claims to a name. owner is zero if the name has no owner.
func (t *senderTable) answered(name, owner address.Address, code uint64) {
	retryFor := uint64(retryUndecided)
	switch {
	case code == codeNotFound:
		retryFor = retryUnknownName
	case code == codePinMismatch, code == codeOK && !t.sessions.Gone(owner):
		retryFor = retryOwnedName
	}
	for _, c := range t.byName[name] {
		if c.peer == owner {
			c.confirm()
		} else if c.due == 0 {
			c.retry(retryFor)
		}
	}
}

// refuseAll refuses the claims to a name whose registry will never answer.
func (t *senderTable) refuseAll(name address.Address) {
	for _, c := range t.byName[name] {
		c.refuse()
	}
}

func (t *senderTable) all() (all []*claim) {
	for _, claims := range t.byName {
		all = append(all, claims...)
	}
	return sorted(all)
}

func (t *senderTable) dropSession(id uint64) {
	for _, c := range t.all() {
		c.mark()
		c.held.dropSession(t.env, id)
		if len(c.held.list()) == 0 {
			c.end()
			t.lookups.endIfIdle(c.name)
		}
	}
}

// restarted drops all claims. The peers resend the messages that the claims held.
func (t *senderTable) restarted() {
	for _, c := range t.all() {
		c.end()
	}
}

func (t *senderTable) snapshot(c *snapshot.Codec) {
	if !c.Since(8) {
		return
	}
	key := func(x *claim) uint64 { return keyIf(t.find(x.name, x.peer) == x, x.id) }
	snapshot.Entries(c, &t.changes, t.count, t.all, key, func(x *claim) {
		if c.Reading() {
			x = &claim{}
		}
		snapshotNumbers(c, &x.id, &x.due, &x.tries, &x.deniedAt)
		snapshotAddresses(c, &x.name, &x.peer)
		x.held.snapshot(c)
		if x.name.Class() != address.Entity {
			c.Fail(errReference)
		}
		if c.Reading() {
			t.insert(x)
			t.timers.set(x, x.due)
		}
	})
}

// readFormat7 reads the incoming messages that snapshot format 7 stored with each lookup.
func (t *senderTable) readFormat7(c *snapshot.Codec) {
	var held arrivalQueue
	held.snapshot(c)
	for _, a := range held.list() {
		t.hold(a)
	}
}

func (c *claim) mark()    { c.table.changes.Mark(c.id, c) }
func (c *claim) query()   { c.table.lookups.refresh(c.name) }
func (c *claim) timeout() { c.query() }

// retry schedules another query, or refuses the claim once retryFor ms have passed since the first negative answer.
func (c *claim) retry(retryFor uint64) {
	t := c.table
	if c.tries == 0 {
		c.deniedAt = t.now
	}
	if t.now >= c.deniedAt+retryFor {
		c.refuse()
		return
	}
	t.timers.set(c, t.now+backoff(retryOwnedName, c.tries, t.numbers.Again))
	c.tries++
}

func (c *claim) confirm() {
	c.end()
	for _, a := range c.held.take() {
		c.table.inbox.resume(a)
	}
}

func (c *claim) refuse() {
	c.end()
	for _, a := range c.held.take() {
		c.table.inbox.refuse(a, session.RefuseNotBound)
	}
}

// end removes the claim from the table. It builds a new slice, because callers may be ranging over the old one.
func (c *claim) end() {
	t := c.table
	c.mark()
	c.stopTimer()
	var others []*claim
	for _, other := range t.byName[c.name] {
		if other != c {
			others = append(others, other)
		}
	}
	t.byName[c.name] = others
	if others == nil {
		delete(t.byName, c.name)
	}
	t.count--
	t.perPeer[c.peer]--
	if t.perPeer[c.peer] == 0 {
		delete(t.perPeer, c.peer)
	}
}
