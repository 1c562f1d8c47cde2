package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// minResumed is the least number of peers that resume wakes, so that pump can choose the one served longest ago.
const minResumed = 16

// A relayQueue holds the peers that wait for a relay, because it is blocked or has used its allowance for this step. A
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
			q.carriers = append(q.carriers[:i], q.carriers[i+1:]...)
			c.queued = false
		}
	}
}

// resume schedules peers from the front of the queue for the next Flush, until their backlog fills one step.
func (q *relayQueue) resume(t *Table) {
	n := 0
	for bytes := 0; n < len(q.carriers) && (n < minResumed || bytes < t.numbers.Turn); n++ {
		c := q.carriers[n]
		c.queued = false
		t.touch(c.peer)
		for _, s := range c.peer.sessions {
			bytes += s.queueBytes
			if s.part != nil {
				bytes += s.part.Size - s.part.sent
			}
		}
	}
	clear(q.carriers[:n])
	q.carriers = q.carriers[n:]
}

// snapshot writes or reads the queue. It refers to peers, so it must come after their snapshots.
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
