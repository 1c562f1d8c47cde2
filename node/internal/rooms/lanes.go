package rooms

import (
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	bulkFeedLane = "hyroute.feed"
	bulkLogLane  = "hyroute.log-bulk"
)

// The lanes on which a member of a room, and a follower of a log, may be served besides the default lane.
var (
	memberLanes   = []string{bulkFeedLane, roomwire.EarlyLane}
	followerLanes = []string{roomwire.LogLane, bulkLogLane}
)

// Lanes returns the lanes whose sessions the services charge to the budget when they admit a client.
func Lanes() []string { return slices.Concat(memberLanes, followerLanes) }
