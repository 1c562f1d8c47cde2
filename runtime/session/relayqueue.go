package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// minResumed is the least number of peers that resume wakes, so that pump can choose the one served longest ago.
const minResumed = 16

// A relayQueue holds the peers that wait for a relay, because it is blocked or has used its allowance for this step. A
// relay takes only a few large frames at a time, so resuming all peers each time would make a fan-out quadratic.
type relayQueue struct {
	paths []*path
}

func (q *relayQueue) add(pt *path) {
	if !pt.queued {
		pt.queued = true
		q.paths = append(q.paths, pt)
	}
}

func (q *relayQueue) remove(pt *path) {
	for i := 0; pt.queued; i++ {
		if q.paths[i] == pt {
			q.paths = append(q.paths[:i], q.paths[i+1:]...)
			pt.queued = false
		}
	}
}

// resume schedules peers from the front of the queue for the next Flush, until their backlog fills a step of so many
// bytes.
func (q *relayQueue) resume(t *Table, step int) {
	n := 0
	for bytes := 0; n < len(q.paths) && (n < minResumed || bytes < step); n++ {
		pt := q.paths[n]
		pt.queued = false
		t.schedule(pt.peer)
		for _, s := range pt.peer.active() {
			bytes += s.unnumbered()
		}
	}
	clear(q.paths[:n])
	q.paths = q.paths[n:]
}

// snapshot writes or reads the queue. It refers to peers, so it must come after their snapshots.
func (q *relayQueue) snapshot(c *snapshot.Codec, t *Table, r *relay) {
	var peers []*peer
	for _, pt := range q.paths {
		peers = append(peers, pt.peer)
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
		if pt := p.findRelay(r.stub); pt != nil && pt.relay == r {
			q.add(pt)
		} else {
			c.Fail(errReference)
		}
	}
}
