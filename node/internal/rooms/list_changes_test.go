package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/feed"
)

// newCrowd returns a room that is large enough to batch the changes of its list.
func newCrowd() *room {
	first, _ := newPair()
	r := first.room
	for len(r.members) <= roomwire.MaxDirectLimit {
		addWelcomed(r, "")
	}
	return r
}

func TestChangesOfALargeListShareAPacket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCrowd()
		expect := func(packets, records int) {
			t.Helper()
			var due feed.Round
			r.service.locked(func() { due = r.service.feeder.Collect() })
			if len(due.Session) != packets || packets > 0 && len(due.Session[0].Records) != records {
				t.Fatalf("got %d packets, want %d with %d records", len(due.Session), packets, records)
			}
		}
		// A change after a quiet time waits for nothing.
		r.service.locked(func() { r.announceLeave(999, roomwire.ReasonLeft, 0) })
		synctest.Wait()
		expect(len(r.members), 1)
		for number := range uint64(10) {
			r.service.locked(func() { r.announceLeave(1000+number, roomwire.ReasonLeft, 0) })
			expect(0, 0)
		}
		r.service.locked(func() { r.tell(r.members[0], roomwire.Event{Type: roomwire.Ready}) })
		expect(1, 11)
		time.Sleep(maxBatchTime)
		synctest.Wait()
		expect(len(r.members)-1, 10)
	})
}
