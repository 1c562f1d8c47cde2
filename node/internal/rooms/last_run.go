package rooms

import (
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
)

// A RunRecord outlasts a restart of a single node with storage.
type RunRecord interface {
	// NoteRooms records that rooms are being served, and whether any has members.
	NoteRooms(occupied bool)
	// Rooms returns when each was last so. The times are zero if that is not known.
	Rooms() (served, occupied time.Time)
}

// longestAwaitedOutage is the downtime beyond which a node no longer waits for members that have backed off.
const longestAwaitedOutage = time.Hour

// A lastRun is what a service knows of the time before its node's restart.
type lastRun struct {
	served    time.Time // rooms were served at least until then
	backedOff bool      // they had members, who now need lag.LongestReturn
}

func lastRunOf(record RunRecord) lastRun {
	if record == nil {
		return lastRun{}
	}
	served, occupied := record.Rooms()
	outage := time.Since(served)
	if outage < 0 { // the clock went back
		return lastRun{}
	}
	long := outage > lag.LongestReturn && outage < longestAwaitedOutage
	return lastRun{served: served, backedOff: long && occupied.Equal(served)}
}

// outlasts reports whether that run went on for so long without a member that it has removed the member.
func (r lastRun) outlasts(c claim, grace time.Duration) bool { return r.served.Sub(c.lostAt) > grace }
