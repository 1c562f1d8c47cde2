package session

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

var errNumbers = errors.New("session: snapshot: numbers that no session has")

var errReference = errors.New("session: snapshot: a reference leads nowhere")

// Snapshot writes the table's state between two steps, or reads it into a table fresh from New. The random source is
// not included; its owner must save it.
func (t *Table) Snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&t.wall, &t.now, &t.step, &t.runID, &t.ids} {
		c.Uint64(v)
	}
	skipTurnCount(c)
	c.Uint64(&t.flusher.wakeAsked)
	c.Uint64(&t.dropped)
	if c.Since(15) {
		c.Uint64(&t.socketMovedAt)
	}
	if c.Since(11) {
		c.Bool(&t.flusher.granted)
	}
	if c.Since(18) {
		c.Int(&t.sweeper.added)
		c.Uint64(&t.admission.nextSearch)
		c.Uint64(&t.sessions.discounted)
	}
	snapshot.Slice(c, &t.relays.all, func(r **relay) {
		if c.Reading() {
			*r = &relay{}
		}
		(*r).snapshot(c)
	})
	snapshot.Entries(c, &t.changes, len(t.peers.byURL), t.peers.sorted, t.peers.key, func(p *peer) {
		if c.Reading() {
			p = &peer{}
		}
		t.snapshotPeer(c, p)
	})
	for _, p := range t.peers.snapshotList(c, t.work.parked) {
		t.work.park(p)
	}
	if !c.Since(17) {
		for _, r := range t.relays.all {
			t.snapshotWaiting(c, r)
		}
	}
}

// snapshotList writes references to peers, or returns those that it reads.
func (x *peerIndex) snapshotList(c *snapshot.Codec, peers []*peer) (read []*peer) {
	for i := range c.Length(len(peers)) {
		if !c.Reading() {
			c.Address(&peers[i].url)
			continue
		}
		var url address.Address
		c.Address(&url)
		if x.byURL[url] == nil {
			c.Fail(errReference)
			return nil
		}
		read = append(read, x.byURL[url])
	}
	return read
}

func (t *Table) snapshotPeer(c *snapshot.Codec, p *peer) {
	c.Uint64(&p.id)
	c.Address(&p.url)
	for _, v := range []*uint64{&p.lastChunk, &p.fails, &p.holdUntil, &p.bothGood, &p.absentSince, &p.wakeAt} {
		c.Uint64(v)
	}
	c.Bool(&p.hadChunks)
	c.Bool(&p.absent)
	c.Bool(&p.gone)
	if c.Since(18) {
		c.Bool(&p.relayOnly)
		c.Bool(&p.leftNode)
	}
	c.String(&p.pathReason)
	if c.Since(11) {
		p.snapshotRace(c)
	}
	snapshot.Slice(c, &p.relays, func(k **relayPath) {
		if c.Reading() {
			*k = new(relayPath)
			(*k).init(p, &relay{})
		}
		(*k).snapshot(c, t.relays.find)
	})
	snapshot.Slice(c, &p.channels, func(k **channelPath) {
		if c.Reading() {
			*k = newChannelPath(p, 0)
		}
		(*k).snapshot(c)
	})
	if c.Reading() {
		t.peers.put(p)
		for _, ch := range p.channels {
			t.channels.put(ch)
		}
		t.flusher.addWake(p)
	}
	snapshot.LongSlice(c, &p.sessionChanges, &p.sessions, func(s **Session) {
		if c.Reading() {
			*s = &Session{peer: p}
		}
		t.sessions.snapshotSession(c, *s)
	})
}
