package rooms

import (
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/sessioncost"
)

const (
	bulkFeedLane = "hyroute.feed"
	bulkLogLane  = "hyroute.log-bulk"
)

var memberPrice = sessioncost.Price{
	Kind: budget.Subscriptions, Each: memberCost, Lanes: []string{bulkFeedLane, roomwire.EarlyLane},
}

// followerPrice has a kind that is refused later than members are, because a member that the node has admitted starts
// its stream anew after each reconnect.
var followerPrice = sessioncost.Price{
	Kind: budget.Clients, Each: streamCost, Lanes: []string{roomwire.LogLane, bulkLogLane},
}

// Lanes returns the lanes whose sessions the services charge to the budget when they admit a client.
func Lanes() []string { return slices.Concat(memberPrice.Lanes, followerPrice.Lanes) }
