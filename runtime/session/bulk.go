package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// Faster is the Preferred.Reason of a session that uses the relay although a data channel is good.
const Faster = "faster"

const (
	bulkBegins = 256 << 10 // backlog in bytes from which a session counts as bulk
	bulkLasts  = 64 << 10  // backlog in bytes that keeps a session bulk
	bulkLinger = 1000      // ms with a smaller backlog after which a session stops being bulk
)

// bulk is a session's state in the choice of the faster path (session.md 4.7). A session is bulk while it has a large
// backlog. A peer's bulk sessions follow the result of the peer's race, and its other sessions stay on the data
// channel.
type bulk struct {
	until  uint64 // when the session stops being bulk unless it has a backlog; 0: it is not bulk
	barred bool   // a message with Message.Direct keeps the session on the data channel
	paced  bool   // the session uses the relay at the granted rate
	moved  bool   // the session also prefers the relay
}

// backlog returns how many bytes wait for the path. Bytes that wait because a listener is slow do not count.
func (tx *transmitter) backlog(v *env) int {
	if !tx.session.hasChunkReady(v) && tx.out.unseenCost <= tx.out.sendWindow(v) {
		return tx.out.unseenCost
	}
	return tx.out.unseenCost + tx.out.unnumbered()
}

// bar sets whether the session must stay on the data channel.
func (b *bulk) bar(barred bool) { b.barred = barred }

// update decides whether the session is bulk, and reports whether its backlog is large enough for that.
func (b *bulk) update(v *env, s *Session) bool {
	least := bulkLasts
	if v.now >= b.until {
		b.until = 0
		least = bulkBegins
	}
	switch {
	case b.barred || s.handshake.superseded || s.key.Set != Relay|Direct:
		b.until = 0
	case s.tx.backlog(v) >= least:
		b.until = v.now + bulkLinger
		return true
	}
	return false
}

// choose returns the paths to use in place of the usual ones, and the reason to report if the preferred path changes.
func (b *bulk) choose(p *peer, usual pathList) (use pathList, why string) {
	r := p.race
	wasMoved := b.moved
	use = usual
	channel, relay := p.racePaths()
	b.paced = b.until != 0 && (r.running || r.won) && relay != nil && relay.encrypted
	b.moved = b.paced && r.won
	switch {
	case b.moved && r.running:
		use = pathList{&relay.path, &channel.path}
	case b.moved:
		use = pathList{&relay.path}
	case b.paced:
		use = pathList{&channel.path, &relay.path}
	}
	switch {
	case b.moved:
		return use, Faster
	case wasMoved && b.until == 0:
		return use, "bulk-ended"
	case wasMoved:
		return use, "not-faster"
	}
	return use, p.pathReason
}

// holds reports whether the session must wait before it sends on path pt, to stay within the relay's granted rate.
func (b *bulk) holds(v *env, pt *path) bool {
	return b.paced && pt.relay != nil && v.now < pt.relay.socket.grant.readyAt()
}

// sent charges a frame of the given size to the grant, and measures the path's delay by PING if necessary. timed says
// whether the frame's acknowledgement will measure that delay.
func (b *bulk) sent(v *env, pt *path, size uint64, timed bool) {
	if b.paced && pt.relay != nil {
		pt.relay.socket.grant.spend(v.now, size)
	}
	if !timed || b.paced && pt.peer.race.running {
		pt.timeByPing(v)
	}
}

// wake returns when a paced session stops being bulk or may send again.
func (b *bulk) wake(v *env, use pathList) uint64 {
	at := b.until
	for _, pt := range use {
		if pt != nil && b.holds(v, pt) {
			at = earlier(at, pt.relay.socket.grant.readyAt())
		}
	}
	return at
}

// FasterRelay returns the stub of the relay that carries bulk data to the peer because it is faster, or 0.
func (t *Table) FasterRelay(url address.Address) uint64 {
	if p := t.peers.byURL[url]; p != nil {
		for _, s := range p.sessions {
			if pt := s.tx.preferred(&t.env); s.tx.bulk.moved && pt != nil && pt.relay != nil {
				return pt.relay.socket.stub
			}
		}
	}
	return 0
}

// preferred returns the session's preferred path, taking the race into account, or nil.
func (tx *transmitter) preferred(v *env) *path {
	if _, relay := tx.session.peer.racePaths(); tx.bulk.moved && relay != nil {
		return &relay.path
	}
	return tx.session.peer.choose(v, tx.session.key.Set)[0]
}

func (b *bulk) snapshot(c *snapshot.Codec, p *peer) {
	c.Uint64(&b.until)
	for _, v := range []*bool{&b.barred, &b.paced, &b.moved} {
		c.Bool(v)
	}
	if b.paced && p.race == nil {
		c.Fail(errReference)
	}
}
