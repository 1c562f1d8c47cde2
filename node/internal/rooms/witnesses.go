package rooms

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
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
	has     uint64    // it has all marked events up to this one
	marks   bool      // false up to 0.7.0
	flushed bool      // its service has stopped in order, and had nothing more for it
	listed  bool      // the handoff says that it can resume
}

func claimOf(q *roomwire.Request, listed bool) claim {
	const longest = 365 * 24 * time.Hour
	away := time.Duration(min(max(q.Away, 0), longest.Milliseconds())) * time.Millisecond
	return claim{
		number: q.Number, digest: q.Digest, lostAt: time.Now().Add(-away), has: max(q.Has, q.Number),
		marks: q.Marks, flushed: q.Flushed, listed: listed,
	}
}

// witnesses compares the claims of the members that return to a room, because the node has stored nothing about it.
// Members repeat their own batches. What nobody would repeat has a mark, so a member lacks something if another one has
// seen a higher mark (docs/internals/room-protocol.md#restarts).
type witnesses struct {
	returned map[uint64]claim // by member number
	mark     uint64           // the highest that any member has seen
	orderly  bool             // a member was flushed, so no crash has cut off packets in flight
}

// hear takes note of a join from an earlier epoch, and reports whether it has a higher mark.
func (w *witnesses) hear(q *roomwire.Request) bool {
	w.orderly = w.orderly || q.Flushed
	if q.Mark <= w.mark || !isPlausible(q.Mark) {
		return false
	}
	w.mark = q.Mark
	return true
}

// refute reports whether another member has seen an event that this one lacks.
func (w *witnesses) refute(c claim) bool {
	switch markedAt := time.UnixMicro(int64(w.mark)); {
	case c.listed, c.has >= w.mark:
		return false
	case c.marks:
		return true
	case w.orderly: // compat(0.7.0): only the times can be compared
		return markedAt.After(c.lostAt)
	default:
		return markedAt.Add(flightTime).After(c.lostAt)
	}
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
// That must do in place of marks, if some member knows none. compat(0.7.0)
func (w *witnesses) outliers(sameNode bool, restartedAt time.Time) (outliers []claim) {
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
		oddList := lists[c.digest] == 1 && (someAgree || !wasAlone)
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
