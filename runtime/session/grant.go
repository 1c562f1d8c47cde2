package session

import "github.com/hyroute/hyroute/runtime/snapshot"

const (
	grantBurst    = 50  // burst size in ms of the rate, so that a late timer costs no throughput
	relayOverhead = 256 // bytes that a host adds to a frame at most, for encryption and framing
)

// grant is the rate limiter for bulk data that uses a relay although a data channel is good. The rate is the node's
// limits.bulkRelay, and all peers behind the relay share it.
type grant struct {
	rate      uint64 // bytes per second; 0: none
	paidUntil uint64 // time in µs until which the bytes sent so far use up the rate
}

// RelayGranted reports how many bytes of bulk data per second the node allows on the stub's current socket.
func (t *Table) RelayGranted(stub, rate uint64) {
	r := t.relays.find(stub)
	if r == nil || r.grant.rate == rate {
		return
	}
	for _, p := range t.peers.behind(stub) {
		if r.grant.rate == 0 {
			// Races compare with the base delay, which may date from another network.
			p.findRelay(stub).forgetBaseDelay()
		}
		t.work.touch(p)
	}
	r.grant.rate = rate
	t.flusher.allowRaces()
}

// readyAt returns when the next frame may be sent.
func (g *grant) readyAt() uint64 { return (g.paidUntil + 999) / 1000 }

func (g *grant) spend(now, bytes uint64) {
	earliest := max(now, grantBurst) - grantBurst
	g.paidUntil = max(g.paidUntil, 1000*earliest) + (bytes+relayOverhead)*1_000_000/max(g.rate, 1) + 1
}

func (g *grant) snapshot(c *snapshot.Codec) {
	c.Uint64(&g.rate)
	c.Uint64(&g.paidUntil)
}
