package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// Snapshot writes the resolver's state, or reads it into a resolver fresh from New. Listeners, node transports and
// rules are not included: the caller must set them again.
func (r *Resolver) Snapshot(c *snapshot.Codec) {
	c.Uint64(&r.now)
	c.Uint64(&r.wall)
	c.Uint64(&r.wallAt)
	c.Uint64(&r.policyChanges)
	r.snapshotEntries(c)
	r.snapshotAnswers(c)
	var peers []peerEntry
	for runtime, p := range r.peers {
		peers = append(peers, peerEntry{runtime, p})
	}
	order.Sort(len(peers), func(i, j int) bool { return peers[i].Stub < peers[j].Stub }, func(i, j int) {
		peers[i], peers[j] = peers[j], peers[i]
	})
	snapshot.Slice(c, &peers, func(p *peerEntry) {
		c.Address(&p.runtime)
		c.Uint64(&p.Stub)
		c.Bool(&p.Live)
		r.peers[p.runtime] = p.PeerStub
	})
	c.Cut()
}

func (r *Resolver) snapshotAnswers(c *snapshot.Codec) {
	all := func() []*answer { return r.answers }
	key := func(a *answer) uint64 { return a.key }
	snapshot.Entries(c, &r.answerChanges, len(r.answers), all, key, func(a *answer) {
		if c.Reading() {
			a = &answer{}
			r.addAnswer(a)
		}
		a.about.Snapshot(c)
		c.Byte((*uint8)(&a.decision))
		c.Uint64(&a.until)
	})
}

// SnapshotListeners writes or reads the addresses of the listeners, oldest first.
func (r *Resolver) SnapshotListeners(c *snapshot.Codec) {
	l := &r.local
	n, marked := c.BeginList(&l.changes, len(l.at))
	var a address.Address
	if c.Reading() {
		for range n {
			c.Address(&a)
			r.Listen(a)
		}
	} else if n > 0 {
		for _, x := range l.oldestFirst() {
			c.Part(x.key)
			c.Address(&x.address)
		}
	}
	for _, m := range marked {
		c.Part(m.Key)
		if a = m.Entry.(address.Address); l.at[a] == m.Key {
			c.Address(&a)
		}
	}
	c.Cut()
}

type keyedListener struct {
	address address.Address
	key     uint64
}

func (l *listeners) oldestFirst() []keyedListener {
	all := make([]keyedListener, 0, len(l.at))
	for a, key := range l.at {
		all = append(all, keyedListener{a, key})
	}
	order.Sort(len(all), func(i, j int) bool { return all[i].key < all[j].key }, func(i, j int) {
		all[i], all[j] = all[j], all[i]
	})
	return all
}

// Snapshot writes or reads the inquiry.
func (q *Inquiry) Snapshot(c *snapshot.Codec) {
	c.Byte((*uint8)(&q.Question))
	c.Address(&q.From)
	c.Address(&q.To)
	c.Address(&q.Peer)
}

type peerEntry struct {
	runtime address.Address
	PeerStub
}

// snapshotEntries writes or reads the cache entries from least to most recently used, which preserves their order.
func (r *Resolver) snapshotEntries(c *snapshot.Codec) {
	es := &r.entries
	n, marked := c.BeginList(&es.changes, es.names.Len())
	if c.Recording() && es.keys == nil {
		es.keys = make([]uint64, es.names.Last()+1)
	}
	number := es.oldest
	for range n {
		if c.Recording() {
			es.lastKey++
			es.keys[number] = es.lastKey
			c.Part(es.lastKey)
		}
		r.snapshotEntry(c, number)
		if !c.Reading() {
			number = es.record(number).newer
		}
	}
	for _, m := range marked {
		c.Part(m.Key)
		if number := m.Entry.(uint32); es.keys[number] == m.Key {
			r.snapshotEntry(c, number)
		}
	}
	c.Cut()
}

// snapshotEntry writes the entry with that number, or reads and adds one.
func (r *Resolver) snapshotEntry(c *snapshot.Codec, number uint32) {
	es := &r.entries
	var entity address.Address
	var e Entry
	var used uint8
	if !c.Reading() {
		entity = address.MustParse(es.names.Name(number))
		e = es.get(number)
		used = es.record(number).used
	}
	c.Address(&entity)
	c.Address(&e.Runtime)
	c.Bool(&e.Sessions)
	c.Uint64(&e.Code)
	c.Uint64(&e.Until)
	c.Byte(&used)
	if c.Reading() && !entity.IsZero() {
		es.put(entity, e, used, r.numbers.Entries)
	}
}
