package rooms

import (
	"crypto/sha256"
	"math/rand/v2"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Partitions is the number of partitions into which rooms are hashed. This number and partitionOf are part of the
// protocol between nodes.
const Partitions = 64

// returnHold is how long, after a room has moved, new joins are held back so that its members can return first.
const returnHold = 2 * time.Second

// resumeTime is how long after a restart a member can resume in a room in which nothing has happened.
const resumeTime = 2 * time.Minute

var errMoving = &refusal{503, "unavailable", "the room is moving to another node"}

func partitionOf(room string) int { return int(sha256.Sum256([]byte(room))[0]) % Partitions }

// A partitionSet has one bit for each partition.
type partitionSet uint64

const allPartitions = ^partitionSet(0)

func (s partitionSet) has(p int) bool { return s&(1<<p) != 0 }
func (s *partitionSet) add(p int)     { *s |= 1 << p }

// A partition is the state of a group of rooms from the time a service adopts them until it gives them up. On a single
// node, all rooms share one partition.
type partition struct {
	epoch     uint64
	began     time.Time
	before    handoff // from the previous service; members are deleted from it as they return
	frozen    bool    // the partition is about to move, and accepts no more members or messages
	members   int
	immovable int // members that cannot follow a move

	returnsEnd     time.Time // until then, no room's list is complete, because unknown members may be returning
	openUntil      time.Time // until then, such members can resume in a room that has not gone on without them
	hasClosedRooms bool      // a room that has gone on is empty, and only this service knows of it
}

func newPartition(before handoff, grace time.Duration) *partition {
	p := &partition{epoch: 1 + rand.Uint64N(1<<48), began: time.Now(), before: before}
	p.openUntil = p.began.Add(before.Open)
	p.returnsEnd = p.began.Add(before.Returns)
	if before.Wait > 0 { // the grace period also covers the lease of a former host
		p.awaitReturns(p.began.Add(max(before.Wait, grace)))
		p.openUntil = p.began.Add(resumeTime)
	}
	return p
}

// awaitsReturns reports whether unknown members may be returning after a restart.
func (p *partition) awaitsReturns() bool { return time.Now().Before(p.returnsEnd) }

func (p *partition) awaitReturns(until time.Time) { p.returnsEnd = later(p.returnsEnd, until) }

// listWait returns how much longer a room waits for former members, unless they have shown that all are back.
func (p *partition) listWait(room string) time.Duration {
	return max(p.wait(room), time.Until(p.returnsEnd))
}

// isOpen reports whether a room can still begin to recover.
func (p *partition) isOpen(room string) bool {
	_, moved := p.before.Rooms[room]
	return p.awaitsReturns() || time.Now().Before(p.openUntil) || moved && time.Since(p.began) < resumeTime
}

// count adjusts the member counts by change, which is 1 for a join and -1 for a departure.
func (p *partition) count(m *member, change int) {
	p.members += change
	if !m.movable {
		p.immovable += change
	}
}

// unknownWait returns how much longer members that the handoff does not list may return.
func (p *partition) unknownWait() time.Duration { return max(p.before.Wait-time.Since(p.began), 0) }

// returnTimeLeft returns how much longer the members that the handoff lists for a room may need to return.
func (p *partition) returnTimeLeft(room string) time.Duration {
	return reconnectTime + p.before.Rooms[room].Slack - time.Since(p.began)
}

// expected returns the numbers, by ID, of a room's members that have yet to return after a move.
func (p *partition) expected(room string) map[string]uint64 {
	if p.returnTimeLeft(room) <= 0 {
		return nil
	}
	return p.before.Rooms[room].Members
}

// wait returns how much longer a room's members usually need to return.
func (p *partition) wait(room string) time.Duration {
	if len(p.expected(room)) > 0 {
		return p.returnTimeLeft(room)
	}
	return p.unknownWait()
}

// holdsNewcomers reports whether new members must wait, because the room is about to move or its members are still
// returning.
func (p *partition) holdsNewcomers(room string) bool {
	return p.frozen || len(p.expected(room)) > 0 && time.Since(p.began) < returnHold
}

// holds reports whether a join has to wait.
func (p *partition) holds(id string, q *roomwire.Request) bool {
	return p.frozen || q.Number == 0 && p.expected(q.Room)[id] == 0 && p.holdsNewcomers(q.Room)
}

// mayResume reports whether a member that joins again can still be given all that it has missed.
func (p *partition) mayResume(id string, q *roomwire.Request) bool {
	room := p.before.Rooms[q.Room]
	if number, listed := room.Members[id]; listed {
		return number == q.Number
	}
	return q.Epoch != p.epoch && q.Epoch != p.before.Epoch && !room.Closed // else that service removed it
}

// arrived records a join, and reports whether it was the last one that the room expected after a move.
func (p *partition) arrived(room, id string) bool {
	before := p.before.Rooms[room]
	_, listed := before.Members[id]
	delete(before.Members, id)
	return listed && len(before.Members) == 0 && !before.Recovering && !p.awaitsReturns()
}
