package roomlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

// Release 0.6.0 takes the marker for a room's tombstone, and offloads it. The summary does not say which scrubs were
// pending, so all of them must run.
func TestAnOffloadedMarkerStartsEveryScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const deleted = "the entry of a deleted log"
		policy := Policy{Idle: time.Second, ScrubDelay: time.Hour}
		old := start(t, &journaltest.Log{Slack: 1 << 20}, always(forever), offloadTo(&blobtest.Stream{}, policy))
		check(t, old.append("kept", 1, 1, "x"))
		check(t, old.append("deleted", 1, 1, deleted))
		old.Delete(&roomwire.LogRequest{Room: "deleted"})

		x := &old.storage.erasures
		marker := readLog(&old.storage, x.marker.Fields())
		marker.entry, x.marker, x.pending = x.marker, nil, [places]bool{}
		marker.count(1)
		old.index.add(markerRoom).log = marker
		marker.enterJournal()
		old.run().after(time.Minute, 1)
		old.stop()
		check(t, old.journal.Sync())
		if old.index.find(markerRoom).log != nil {
			t.Fatal("the marker is not offloaded")
		}

		n, err := old.tryAgain(old.stream.Crash())
		check(t, err)
		if n.index.find(markerRoom) != nil {
			t.Error("the marker is still a room")
		}
		if pending := n.storage.erasures.pending; pending != [places]bool{true, true, true} {
			t.Errorf("the pending scrubs are %v", pending)
		}
		if !n.disk.Contains([]byte(deleted)) {
			t.Fatal("the journal needs no scrub")
		}
		n.run().after(longestScrub, 1)
		if n.disk.Contains([]byte(deleted)) {
			t.Error("the journal still has the deleted entry")
		}
		n.holds("kept", "x")
		n.checkEmpty("kept")
	})
}
