package rooms

import (
	"crypto/sha256"
	"math/rand/v2"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Partitions is into how many parts the rooms are divided. It and partitionOf are part of the protocol between nodes.
const Partitions = 64

// returnHold is how long newcomers to a room that has moved wait for its members.
var returnHold = 2 * time.Second

var errMoving = &refusal{503, "unavailable", "the room is moving to another node"}

func partitionOf(room string) int { return int(sha256.Sum256([]byte(room))[0]) % Partitions }

// A partitionSet has one bit for each partition.
type partitionSet uint64

const allPartitions = ^partitionSet(0)

func (s partitionSet) has(p int) bool { return s&(1<<p) != 0 }
func (s *partitionSet) add(p int)     { *s |= 1 << p }

// A partition is the stay of some rooms at one service. On a single node, all rooms share one.
type partition struct {
	epoch     uint64
	began     time.Time
	before    handoff // members are deleted from it as they return
	frozen    bool    // it is about to move, and takes no more members or messages
	members   int
	immovable int // members that cannot follow a move
}

func newPartition(before handoff) *partition {
	return &partition{epoch: 1 + rand.Uint64N(1<<48), began: time.Now(), before: before}
}

// count follows the members as they come and go.
func (p *partition) count(m *member, change int) {
	if p.members += change; !m.movable {
		p.immovable += change
	}
}

// unknownWait returns for how long members may still return of which the service knows nothing.
func (p *partition) unknownWait() time.Duration { return max(p.before.Wait-time.Since(p.began), 0) }

// expected returns the members of a room that are on their way from the previous service.
func (p *partition) expected(room string) map[string]uint64 {
	if time.Since(p.began) >= reconnectTime {
		return nil
	}
	return p.before.Rooms[room].Members
}

// wait returns for how long a room may only seem to lack members.
func (p *partition) wait(room string) time.Duration {
	if len(p.expected(room)) > 0 {
		return reconnectTime - time.Since(p.began)
	}
	return p.unknownWait()
}

// holdsNewcomers reports whether a newcomer would find the room without some of its members.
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
	return q.Epoch != p.epoch && q.Epoch != p.before.Epoch && !room.Closed // otherwise that service has removed it
}

// arrived notes a join, and reports whether the room now has all its members back from a move.
func (p *partition) arrived(room, id string) bool {
	before := p.before.Rooms[room]
	_, listed := before.Members[id]
	delete(before.Members, id)
	return listed && len(before.Members) == 0 && !before.Recovering && p.unknownWait() == 0
}
