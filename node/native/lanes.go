package native

import (
	"strconv"
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/node/budget"
)

// lanes is the number of independently ordered streams to each client. A stuck consumer blocks only its own lane.
// Further consumers share lanes, because each is a session, which takes memory on the node.
const lanes = 8

func laneName(index int) string { return "queue-" + strconv.Itoa(index) }

// Lanes returns the lanes whose sessions the service charges to the budget when it admits a consumer.
func Lanes() []string {
	names := make([]string, lanes)
	for i := range names {
		names[i] = laneName(i)
	}
	return names
}

// clientLanes gives the consumers of a client their lanes in turn.
type clientLanes struct {
	begun    int                 // number of consumers started so far
	inFlight [lanes]atomic.Int64 // bytes in each lane
}

// next returns the lane of the next consumer.
func (l *clientLanes) next() (name string, inFlight *atomic.Int64) {
	index := (l.begun + 1) % lanes
	return laneName(index), &l.inFlight[index]
}

// take records that a consumer has started in the next lane. It charges the session of a new lane now, so that the
// first delivery does not take memory that other clients have been given meanwhile.
func (l *clientLanes) take(b *budget.Budget) {
	if l.begun < lanes {
		b.Charge(budget.Clients, serving.SessionCost)
	}
	l.begun++
}

func (l *clientLanes) release(b *budget.Budget) {
	b.Release(budget.Clients, min(l.begun, lanes)*serving.SessionCost)
	l.begun = 0
}
