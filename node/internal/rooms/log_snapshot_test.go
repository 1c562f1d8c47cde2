package rooms_test

import (
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
)

// beginSnapshot stores one entry, and begins to upload a snapshot of it that takes ten seconds.
func beginSnapshot(t *testing.T, n *bubble.Node) (log routedLog, id string, outcome <-chan error) {
	log = openRouted(t, n, testbed.Shape{Rate: 90_000, Delay: 75 * time.Millisecond})
	id = must(log.AppendEntry(t.Context(), "first"))
	position := (<-log.follow(t.Context())).Position
	state := make([]byte, 900_000)
	rand.Read(state)
	done := make(chan error, 1)
	go func() {
		_, err := log.Snapshot(t.Context(), position, state)
		done <- err
	}()
	synctest.Wait()
	return log, id, done
}

func TestAppendsDoNotWaitForASnapshot(t *testing.T) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		log, _, outcome := beginSnapshot(t, n)
		for _, size := range []int{10, 20_000, 10} { // the large one needs an upload lane too
			check(t, log.Append(t.Context(), make([]byte, size)))
			if log.Info().SnapshotBytes > 0 {
				t.Fatalf("an append of %d bytes was stored after the snapshot", size)
			}
		}
		check(t, <-outcome)
		if info := log.Info(); info.SnapshotBytes == 0 || info.Entries != 3 {
			t.Errorf("the log has %+v, want a snapshot and 3 entries", info)
		}
	})
}

func TestAnErasureDoesNotOvertakeASnapshot(t *testing.T) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		log, id, outcome := beginSnapshot(t, n)
		_, err := log.Erase(t.Context(), id)
		wantError(t, err, host.Refused, "not-erasable")
		check(t, <-outcome)
	})
}

func TestASnapshotCostsASlowFollowerNoDownload(t *testing.T) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		slow := openRouted(t, n, testbed.Shape{Rate: 8000, Delay: 75 * time.Millisecond})
		fast := openRouted(t, n, testbed.Shape{})
		slowEntries := slow.follow(t.Context())
		fastEntries := fast.follow(t.Context())
		check(t, fast.Append(t.Context(), "first"))
		<-slowEntries
		<-fastEntries

		state := make([]byte, 500_000)
		rand.Read(state)
		var position string
		for _, size := range []int{200_000, 10} { // the first takes the slow link 25 s
			check(t, fast.Append(t.Context(), state[:size]))
			position = (<-fastEntries).Position
			time.Sleep(time.Second)
		}
		must(fast.Snapshot(t.Context(), position, state))

		for i := range 2 {
			select {
			case <-slowEntries:
			case <-time.After(5 * time.Minute):
				t.Fatalf("the slow follower got the snapshot in place of entry %d", i)
			}
		}
	})
}
