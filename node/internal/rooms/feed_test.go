package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// newPair returns two members of a room whose packets the test takes itself.
func newPair() (sender, receiver *member) {
	s := &Service{options: Options{Budget: budget.New(0)}}
	s.feeder = newFeeder(s, nil, address.Address{})
	r := &room{service: s, partition: newPartition(afterRestart)}
	r.recovery.room = r
	for number := range uint64(2) {
		m := &member{room: r, number: number + 1, lazy: true}
		m.feed = feed{member: m, connection: newConnection(nil, m.runtime), index: 1}
		m.feed.socket.open(&m.feed, "")
		r.members = append(r.members, m)
	}
	return r.members[0], r.members[1]
}

// broadcast returns the receiver's next packet, after the sender's next batch.
func broadcast(t *testing.T, sender, receiver *member, size int) *packet {
	t.Helper()
	sender.sent.recent++
	batch := roomwire.Batch{Seq: sender.sent.last + 1, View: receiver.number, Body: make([]byte, size)}
	if err := sender.room.publish(sender, &batch); err != nil {
		t.Fatal(err)
	}
	p, _ := receiver.feed.next()
	return p
}

func TestPacketsAreLazyUntilSomebodyMayWait(t *testing.T) {
	for name, c := range map[string]struct {
		prepare    func(sender *member)
		size, lazy int
	}{
		"small":           {func(*member) {}, 10, roomwire.MaxLazyPackets},
		"large":           {func(*member) {}, 3000, 2},
		"earlier release": {func(m *member) { m.lazy = false }, 10, 0},
		"rate limit":      {func(m *member) { m.terms.Rate = 20 }, 10, 5},
	} {
		sender, receiver := newPair()
		c.prepare(sender)
		for i := range c.lazy + maxInFlight {
			if p := broadcast(t, sender, receiver, c.size); p == nil || p.lazy != (i < c.lazy) {
				t.Fatalf("%s: packet %d is %+v, and the first %d should be lazy", name, i, p, c.lazy)
			}
		}
		if broadcast(t, sender, receiver, c.size) != nil {
			t.Errorf("%s: a silent member's window does not close", name)
		}
	}
}

func TestProgressWaitsForAPacketOrATimer(t *testing.T) {
	for _, lazy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sender, receiver := newPair()
			sender.lazy = lazy
			service := sender.room.service
			service.locked(func() {
				if receiver.feed.acknowledged(broadcast(t, sender, receiver, 10)); sender.feed.waiting() == lazy {
					t.Errorf("lazy %v: due at once is %v", lazy, lazy)
				}
			})
			time.Sleep(reportDelay)
			synctest.Wait()
			if p, _ := sender.feed.next(); p == nil || sender.sent.changed {
				t.Errorf("lazy %v: the progress was not reported", lazy)
			}
		})
	}
}
