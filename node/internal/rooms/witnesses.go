package rooms

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/lag"
)

const (
	// flightTime is how long before a crash a packet may have left without arriving.
	flightTime = time.Second
	// noticeTime is how much later than others a member may notice the same end of its node.
	noticeTime = 2 * time.Second
)

// A claim is what a returning member says of its previous membership.
type claim struct {
	number  uint64
	digest  uint32
	lostAt  time.Time // when it lost the node
	mark    uint64    // the highest that it has seen
	has     uint64    // it has all marked events up to this one
	marks   bool      // false up to 0.7.0
	flushed bool      // its service has stopped in order, and had nothing more for it
	listed  bool      // the handoff says that it can resume
}

func claimOf(q *roomwire.Request, listed bool) claim {
	const longest = 365 * 24 * time.Hour
	away := time.Duration(min(max(q.Away, 0), longest.Milliseconds())) * time.Millisecond
	return claim{
		number: q.Number, digest: q.Digest, lostAt: time.Now().Add(-away),
		mark: max(q.Mark, q.Number), has: max(q.Has, q.Number), marks: q.Marks, flushed: q.Flushed, listed: listed,
	}
}

// witnesses compares the claims of the members that return to a room, because the node has stored nothing about it.
// Members repeat their own batches. What nobody would repeat has a mark, so a member lacks something if another one has
// seen a higher mark (docs/internals/room-protocol.md#restarts).
type witnesses struct {
	returned  map[uint64]claim // by member number
	mark, has uint64           // the highest of any member
	lostAt    time.Time        // when the member with that mark lost the node
	orderly   bool             // a member was flushed, so no crash has cut off packets in flight
}

// hear takes note of a join from an earlier epoch, and reports whether it has a higher mark.
func (w *witnesses) hear(q *roomwire.Request) bool {
	w.orderly = w.orderly || q.Flushed
	if q.Mark <= w.mark && q.Has <= w.has || q.Has > q.Mark || !isPlausible(q.Mark) {
		return false
	}
	if q.Mark > w.mark {
		w.mark = q.Mark
		w.lostAt = claimOf(q, false).lostAt
	}
	w.has = max(w.has, q.Has)
	return true
}

// refute reports whether another member has seen an event that this one lacks.
func (w *witnesses) refute(c claim) bool {
	if c.listed || c.mark >= w.mark && c.has >= w.has {
		return false
	}
	return c.marks || time.UnixMicro(int64(w.mark)).After(w.lastHeard(c))
}

// lastHeard estimates until when a member without marks got its feed. compat(0.7.0)
func (w *witnesses) lastHeard(c claim) time.Time {
	switch {
	case c.lostAt.Sub(w.lostAt) > noticeTime: // its socket was silently dead
		return c.lostAt.Add(-lag.LongestReturn)
	case w.orderly:
		return c.lostAt
	}
	return c.lostAt.Add(-flightTime)
}

// allListed reports whether a handoff has vouched for each member that has returned.
func (w *witnesses) allListed() bool {
	for _, c := range w.returned {
		if !c.listed {
			return false
		}
	}
	return true
}

// allReturned reports whether the members that have returned list nobody else.
func (w *witnesses) allReturned() bool {
	var sum uint32
	for number := range w.returned {
		sum += uint32(number)
	}
	for _, c := range w.returned {
		if c.digest != sum {
			return false
		}
	}
	return true
}

// agree reports whether several members confirm each other's lists.
func (w *witnesses) agree() bool { return len(w.returned) > 1 && w.allReturned() }

// outliers returns the claims that differ from the others in their list or, with sameNode, in when they lost the node.
// A member that lost it before suspectBefore may have been removed. This must do in place of marks, if some member
// knows none. compat(0.7.0)
func (w *witnesses) outliers(sameNode bool, restartedAt, suspectBefore time.Time) (outliers []claim) {
	lists := map[uint32]int{}
	var losses []time.Time
	allKnowMarks := true
	for _, c := range w.returned {
		lists[c.digest]++
		allKnowMarks = allKnowMarks && c.marks
		if sameNode && c.lostAt.Before(restartedAt) {
			losses = append(losses, c.lostAt)
		}
	}
	if allKnowMarks {
		return nil
	}
	ranUntil := upperQuartile(losses)
	someAgree := len(lists) < len(w.returned)
	for _, c := range w.returned {
		wasAlone := c.digest == uint32(c.number)
		oddList := lists[c.digest] == 1 && (someAgree || !wasAlone && c.lostAt.Before(suspectBefore))
		if !c.listed && !c.flushed && (oddList || ranUntil.Sub(c.lostAt) > noticeTime) {
			outliers = append(outliers, c)
		}
	}
	return outliers
}

func upperQuartile(times []time.Time) time.Time {
	if len(times) == 0 {
		return time.Time{}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[len(times)*3/4]
}

// isPlausible reports whether a client's number can come from room.nextNumber, possibly by another node's clock.
func isPlausible(number uint64) bool {
	return number <= uint64(time.Now().Add(maxClockSkew).UnixMicro())
}
