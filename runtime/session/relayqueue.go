package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// minResumed leaves the choice among a few peers to pump, which knows whose turn is the oldest.
const minResumed = 16

// A relayQueue holds the peers that wait for a relay, because it is blocked or has had its allowance for this Step. A
// relay takes only a few large frames at a time, so resuming all peers each time would make a fan-out quadratic.
type relayQueue struct {
	carriers []*carrier
}

func (q *relayQueue) add(c *carrier) {
	if !c.queued {
		c.queued = true
		q.carriers = append(q.carriers, c)
	}
}

func (q *relayQueue) remove(c *carrier) {
	for i := 0; c.queued; i++ {
		if q.carriers[i] == c {
			q.carriers, c.queued = append(q.carriers[:i], q.carriers[i+1:]...), false
		}
	}
}

// resume passes the first peers to the next Flush, until they have enough to fill a Step.
func (q *relayQueue) resume(t *Table) {
	n := 0
	for bytes := 0; n < len(q.carriers) && (n < minResumed || bytes < t.numbers.Turn); n++ {
		c := q.carriers[n]
		c.queued = false
		t.touch(c.peer)
		for _, s := range c.peer.sessions {
			if bytes += s.queueBytes; s.part != nil {
				bytes += s.part.Size - s.part.sent
			}
		}
	}
	clear(q.carriers[:n])
	q.carriers = q.carriers[n:]
}

// snapshot comes after those of the peers.
func (q *relayQueue) snapshot(c *snapshot.Codec, t *Table, r *relay) {
	var peers []*peer
	for _, k := range q.carriers {
		peers = append(peers, k.peer)
	}
	if c.Since(10) {
		peers = t.snapshotPeerList(c, peers)
	} else if r.blocked {
		peers = t.behind(r.stub)
	}
	if !c.Reading() {
		return
	}
	for _, p := range peers {
		if k := p.findRelay(r.stub); k != nil && k.relay == r {
			q.add(k)
		} else {
			c.Fail(errReference)
		}
	}
}
