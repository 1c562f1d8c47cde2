package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// newCrowd returns a room that is large enough to batch the changes of its list.
func newCrowd() *room {
	first, _ := newPair()
	r := first.room
	for len(r.members) <= roomwire.MaxDirectLimit {
		m := &member{room: r, number: uint64(len(r.members) + 1)}
		m.feed = feed{member: m, connection: newConnection(nil, m.runtime), index: 1}
		m.feed.socket.open(&m.feed, "")
		r.members = append(r.members, m)
	}
	return r
}

func TestChangesOfALargeListShareAPacket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCrowd()
		expect := func(packets, records int) {
			t.Helper()
			var due outgoing
			r.service.locked(func() { due = r.service.feeder.collect() })
			if len(due.session) != packets || packets > 0 && len(due.session[0].records) != records {
				t.Fatalf("got %d packets, want %d with %d records", len(due.session), packets, records)
			}
		}
		// A change after a quiet time waits for nothing.
		r.service.locked(func() { r.announceLeave(999, roomwire.ReasonLeft) })
		synctest.Wait()
		expect(len(r.members), 1)
		for number := range uint64(10) {
			r.service.locked(func() { r.announceLeave(1000+number, roomwire.ReasonLeft) })
			expect(0, 0)
		}
		r.service.locked(func() { r.tell(r.members[0], roomwire.Event{Type: roomwire.Ready}) })
		expect(1, 11)
		time.Sleep(maxBatchTime)
		synctest.Wait()
		expect(len(r.members)-1, 10)
	})
}
