package broker

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/address"
)

// StateDuringRetry returns the state of a queue while it offers a parked dead letter to the full queue dead.
func (b *Memory) StateDuringRetry(t *testing.T, from, dead address.Destination) (state State) {
	queues := map[string]*queue{}
	for _, q := range b.tables().allQueues() {
		queues[q.destination.Name] = q
	}
	q := queues[from.Name]
	queues[dead.Name].mu.Lock() // the retry waits here
	defer queues[dead.Name].mu.Unlock()
	testbed.Eventually(t, "a retry has begun", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.failed.inTransit() > 0
	})
	q.report(&state)
	return state
}
