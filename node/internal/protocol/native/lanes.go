package native

import (
	"path"
	"strconv"
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/node/budget"
)

// lanes is the number of independently ordered streams to each client. A stuck consumer blocks only its own lane.
// Consumers whose numbers are a multiple of this apart share a lane, because each is a session, which takes memory on
// the node.
const lanes = 8

var laneNames = Lanes()

// Lanes returns the lanes whose sessions the service charges to the budget when it admits a consumer.
func Lanes() []string {
	names := make([]string, lanes)
	for i := range names {
		names[i] = "queue-" + strconv.Itoa(i)
	}
	return names
}

// clientLanes spreads the consumers of a client over the lanes.
type clientLanes struct {
	begun    uint64 // number of consumers started so far
	charged  [lanes]bool
	inFlight [lanes]atomic.Int64 // bytes in each lane
}

// choose returns the lane of a new consumer. Runtimes number their consumers' addresses, so one that is made anew gets
// the same lane, and cannot overtake the deliveries of its predecessor. Consumers without a number take turns.
func (l *clientLanes) choose(to string) (lane int) {
	number, err := strconv.ParseUint(path.Base(to), 10, 64)
	if err != nil {
		number = l.begun + 1
	}
	return int(number % lanes)
}

// take records that a consumer has started in a lane. It charges the session of a new lane now, so that the first
// delivery does not take memory that other clients have been given meanwhile.
func (l *clientLanes) take(lane int, b *budget.Budget) {
	if !l.charged[lane] {
		b.Charge(budget.Clients, serving.SessionCost)
	}
	l.charged[lane] = true
	l.begun++
}

func (l *clientLanes) release(b *budget.Budget) {
	for _, charged := range l.charged {
		if charged {
			b.Release(budget.Clients, serving.SessionCost)
		}
	}
	l.charged = [lanes]bool{}
}
