package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/order"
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
	snapshot.Slice(c, &r.answers, func(a *answer) {
		a.about.Snapshot(c)
		c.Byte((*uint8)(&a.decision))
		c.Uint64(&a.until)
	})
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
	number := es.oldest
	for n := c.Length(es.names.Len()); n > 0; n-- {
		var entity address.Address
		var e Entry
		var used uint8
		if !c.Reading() {
			entity = address.MustParse(es.names.Name(number))
			e = es.get(number)
			used = es.record(number).used
			number = es.record(number).newer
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
}
