package natsconn

import (
	"fmt"
	"time"
)

// A replica becomes current when it is less than joinLag behind its leader, and stays so until it is maxLag behind.
const (
	joinLag = 3 * time.Second
	maxLag  = 10 * time.Second
)

// A replica is this server's copy of a stream.
type replica struct {
	last      uint64
	following bool // it has a Raft log, and is not in the middle of a copy
	count     streamCount
	expires   bool     // each replica deletes old messages by its own clock
	gap       bool     // it is the journal, and lacks messages between its first and its last
	peers     []string // the ids of the other members
}

// progress tracks whether one replica is current. Under load a follower is always a little behind, so its lag is the
// time that it takes to reach a sequence that the leader has reported.
type progress struct {
	current bool
	target  uint64
	since   time.Time // when the leader had the target; zero once the replica has reached it
	leader  uint64    // the leader's latest sequence
	heard   bool
	placed  bool // the leader counts this server as a replica
}

// setTarget records an answer of the leader, and makes its sequence the target unless an earlier target still applies.
func (p *progress) setTarget(last uint64, placed bool, asked time.Time) {
	p.leader = last
	p.heard = true
	p.placed = placed
	if p.since.IsZero() || last < p.target || !p.current && asked.Sub(p.since) > joinLag {
		p.target = last
		p.since = asked
	}
}

// observe compares the local replica with the target. Without a target nothing changes, because a stream without a
// leader stores nothing.
func (p *progress) observe(own replica, now time.Time) {
	switch lag := now.Sub(p.since); {
	case p.since.IsZero():
	case p.placed && own.following && own.last >= p.target:
		p.current = p.current || lag <= joinLag
		p.since = time.Time{}
	case lag > maxLag:
		p.current = false
	}
}

// describe says why the replica is not current.
func (p *progress) describe(own replica) string {
	switch {
	case !p.heard:
		return "has no leader"
	case !p.placed:
		return "is not placed on this member (docs/cluster.md#replacing-a-member)"
	}
	return fmt.Sprintf("is being copied, at record %d of %d", min(own.last, p.leader), p.leader)
}
