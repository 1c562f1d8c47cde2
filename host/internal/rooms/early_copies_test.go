package rooms

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestEarlyCopiesOutlastGapsWithNewKeys(t *testing.T) {
	s := newState(Member{ID: "me"}, 0, nil)
	s.Roster.welcome(&roomwire.Event{Number: 1})
	s.Roster.update(&roomwire.Event{ID: "sender", Number: 2})
	sender := s.Roster.peers.get(2)
	body := roomwire.AppendMessage(nil, message.Text, nil)
	for seq := uint64(1); seq <= 3*maxEarlySlots; seq++ {
		s.Roster.receiveCopy(sender, roomwire.Batch{Seq: seq, View: 2, Key: fmt.Sprint(seq), Body: body}, directPath)
		s.Roster.receive(sender, roomwire.Batch{Seq: seq, View: 2}, directPath)
		for _, want := range []Kind{Message, Gap} {
			e, ok := s.Events.Pop()
			if !ok || e.Kind != want {
				t.Fatalf("value %d: got the event %v, want %v", seq, e.Kind, want)
			}
		}
	}
}

func TestDatagramsOfAKnownMemberVisitNoOtherRoom(t *testing.T) {
	eachSeed(t, func(r run) {
		sender, receiver := r.join(), r.join()
		for range 3 {
			r.join()
		}
		from := sender.Status().Self.ID
		to := receiver.Status().Self.ID
		synctest.Wait()
		number, _ := sender.Find(to)
		source := datagramSource{runtimeOf(from), roomwire.DatagramTag(from, to, number)}
		r.client.ReceiveDatagram(source.runtime, roomwire.EncodeDatagrams(source.tag, number, nil)[0])
		if tried := slices.Collect(r.client.receiversOf(source)); tried[0] != receiver {
			r.t.Error("the next datagram would go to another membership first")
		}
	})
}
