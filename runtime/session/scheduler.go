package session

import "github.com/hyroute/hyroute/runtime/snapshot"

const (
	quietRank = 0        // the rank of a quiet session; any other has its backlog in bytes
	longRank  = 16 << 10 // backlogs from this size are alike, and pass nobody

	shortBurst = 16 << 10 // bytes that short backlogs may send out of turn in a row
	quietBurst = 48 << 10 // the same for quiet sessions; higher, so that short backlogs cannot use it up
	passRatio  = 4        // bytes sent in turn that let one more byte pass

	maxCredit = 64 << 10 // bytes that a paused sender may make up for; more than a frame
	byteTime  = 1 << 10  // the virtual time of a byte, so that a weight can divide it
)

// A scheduler shares a link in equal bytes, by self-clocked fair queueing (flow-control.md). Each path has one for its
// sessions, and each relay one for its paths. The zero value is empty.
//
// A short backlog may pass the sender whose turn it is. All such backlogs draw on one budget, so they take at most a
// fifth of the link that way, however many there are and however often they are new.
type scheduler struct {
	clock    uint64 // virtual time: the latest finish of a frame that was sent in turn
	passed   int    // bytes sent out of turn that the others have yet to make up for
	backlogs int    // senders that wait or are paused
	heaps    [orders]turnHeap
}

// A demand describes the next frame of a sender.
type demand struct {
	bytes  int // its estimated size
	weight int // how many shares the sender gets
	rank   int
}

// A turn is the place of a sender in a scheduler. That sender is a session or a path.
type turn struct {
	session *Session
	path    *path
	id      uint64 // breaks ties

	backlogged    bool   // start is valid
	start, finish uint64 // virtual times of the next frame
	rank          int
	position      [orders]int // in each heap, counted from 1; 0: the sender does not wait
}

func (x *turn) waits() bool { return x.position[byFinish] != 0 }

// bytes returns the size in the last demand, if that had a weight of 1.
func (x *turn) bytes() int { return int((x.finish - x.start) / byteTime) }

// len returns how many senders wait.
func (q *scheduler) len() int { return len(q.heaps[byFinish]) }

// wait adds a sender, or updates its demand. An idle sender has saved up nothing.
func (q *scheduler) wait(x *turn, d demand) {
	if !x.backlogged {
		x.backlogged = true
		x.start = q.clock
		q.backlogs++
	}
	x.finish = x.start + virtualTime(d.bytes, d.weight)
	x.rank = min(d.rank, longRank)
	q.place(x)
}

func virtualTime(bytes, weight int) uint64 { return uint64(bytes) * byteTime / uint64(weight) }

func (q *scheduler) place(x *turn) {
	for by := range orders {
		q.heaps[by].place(by, x)
	}
}

// pause removes a sender that another limit holds back. It keeps its place for its next wait.
func (q *scheduler) pause(x *turn) {
	if !x.waits() {
		return
	}
	for by := range orders {
		q.heaps[by].remove(by, x)
	}
}

// leave removes a sender that has nothing to send.
func (q *scheduler) leave(x *turn) {
	if !x.backlogged {
		return
	}
	q.pause(x)
	x.backlogged = false
	q.backlogs--
	if q.backlogs == 0 {
		q.passed = 0
	}
}

// next returns the sender of the next frame. The scheduler must not be empty.
func (q *scheduler) next() *turn {
	due := q.heaps[byFinish][0]
	shortest := q.heaps[byRank][0]
	if q.passed < shortBurst || shortest.rank == quietRank && q.passed < quietBurst {
		return shortest
	}
	return due
}

// sent charges a frame to the sender that next has returned. The caller must then call wait, pause or leave.
func (q *scheduler) sent(x *turn, bytes, weight int) {
	if x != q.heaps[byFinish][0] {
		q.passed += bytes
		return
	}
	q.passed = max(q.passed-bytes/passRatio, 0)
	q.clock = max(q.clock, x.finish)
	earliest := q.clock - min(q.clock, maxCredit*byteTime)
	x.start = max(x.start, earliest) + virtualTime(bytes, weight)
}

// snapshot writes or reads the scheduler without its senders; see snapshotTurn.
func (q *scheduler) snapshot(c *snapshot.Codec) {
	c.Uint64(&q.clock)
	c.Int(&q.passed)
}

func (q *scheduler) snapshotTurn(c *snapshot.Codec, x *turn) {
	c.Bool(&x.backlogged)
	if !x.backlogged {
		return
	}
	waits := x.waits()
	c.Bool(&waits)
	c.Uint64(&x.start)
	c.Uint64(&x.finish)
	c.Int(&x.rank)
	if !c.Reading() {
		return
	}
	q.backlogs++
	if waits {
		q.place(x)
	}
}
