package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/services/servicestest"
	"github.com/hyroute/hyroute/runtime/address"
)

// newPair returns two members of a room whose packets the test takes itself.
func newPair() (sender, receiver *member) {
	r := newBareRoom(nil)
	sender, _ = addWelcomed(r, "")
	receiver, _ = addWelcomed(r, "")
	return sender, receiver
}

func newBareRoom(hub *fanout.Hub) *room {
	s := &Service{options: Options{Node: servicestest.NoNode{}, Budget: budget.New(0), Feeds: hub}}
	s.feeder = newFeeder(s, nil, address.Address{})
	r := &room{service: s, partition: newPartition(afterRestart, defaultGrace)}
	r.recovery.room = r
	return r
}

// addWelcomed adds a member, and acknowledges its first packet.
func addWelcomed(r *room, socketMode string) (m *member, welcome *feed.Packet) {
	m = &member{room: r, number: uint64(len(r.members) + 1), lazy: true, review: &reviewState{}}
	r.members = append(r.members, m)
	m.feed.open(m, socketMode)
	welcome = nextPacket(m)
	welcome.Finish(nil)
	r.service.feeder.Settle()
	return m, welcome
}

// nextPacket collects a round, and returns the member's packet for the session, or nil.
func nextPacket(m *member) *feed.Packet {
	for _, p := range m.room.service.feeder.Collect().Session {
		if p.Feed() == m.feed.out {
			return p
		}
	}
	return nil
}

// broadcast returns the receiver's next packet, after the sender's next batch.
func broadcast(t *testing.T, sender, receiver *member, size int) *feed.Packet {
	t.Helper()
	sender.sent.recent++
	batch := roomwire.Batch{Seq: sender.sent.last + 1, View: receiver.number, Body: make([]byte, size)}
	if err := sender.room.publish(sender, &batch); err != nil {
		t.Fatal(err)
	}
	return nextPacket(receiver)
}

func TestPacketsAreLazyUntilSomebodyMayWait(t *testing.T) {
	for name, c := range map[string]struct {
		prepare    func(sender *member)
		size, lazy int
	}{
		"small":      {func(*member) {}, 10, roomwire.MaxLazyPackets},
		"large":      {func(*member) {}, 3000, 2},
		"prompt":     {func(m *member) { m.lazy = false }, 10, 0},
		"rate limit": {func(m *member) { m.terms.Rate = 20 }, 10, 5},
	} {
		sender, receiver := newPair()
		c.prepare(sender)
		for i := range c.lazy + feed.MaxInFlight {
			if p := broadcast(t, sender, receiver, c.size); p == nil || p.Lazy != (i < c.lazy) {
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
				broadcast(t, sender, receiver, 10).Finish(nil)
				service.feeder.Settle()
				if sender.feed.Waiting() == lazy {
					t.Errorf("lazy %v: due at once is %v", lazy, lazy)
				}
			})
			time.Sleep(reportDelay)
			synctest.Wait()
			if p := nextPacket(sender); p == nil || sender.sent.changed {
				t.Errorf("lazy %v: the progress was not reported", lazy)
			}
		})
	}
}
