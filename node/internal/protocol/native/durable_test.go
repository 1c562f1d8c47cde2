package native

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/message"
)

func restoreService(t *testing.T, log *journaltest.Log) (*Service, post) {
	s, p := withPost(t)
	if err := s.Broker.(*broker.Memory).Restore(log.Open(t)); err != nil {
		t.Fatal(err)
	}
	return s, p
}

// sendAfter returns a channel for the reason of a refusal, which is empty for success.
func sendAfter(s *Service, id, afterID string) <-chan string {
	reason := make(chan string, 1)
	request := fmt.Appendf(nil, `{"do":"send","at":"queue:///q","id":%q,"afterId":%q}`+"\n%[1]s", id, afterID)
	s.Handle(from, request, replyFunc(func(_ uint64, a message.DestinationAnswer) { reason <- a.Reason }))
	return reason
}

func TestSendsAreStoredOnceAndInOrderAcrossACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &journaltest.Log{}
		s, p := restoreService(t, log)
		consume(t, s, me, "c", "", "q", 5)
		<-sendAfter(s, "a-1", "")
		log.Pause()
		lost := sendAfter(s, "a-2", "a-1")
		expect(t, p.taken(), "c a-1")
		s.Broker.Local().Journal().Close()
		if len(p.taken())+len(lost) > 0 {
			t.Fatal("a message that was never stored was answered or delivered")
		}

		log = log.Crash()
		s, p = restoreService(t, log)
		reasons := []string{<-sendAfter(s, "a-3", "a-2"), <-sendAfter(s, "a-1", ""), <-sendAfter(s, "a-2", "a-1")}
		log.Full.Store(true)
		reasons = append(reasons, <-sendAfter(s, "a-3", "a-2"))
		log.Full.Store(false)
		expect(t, append(reasons, <-sendAfter(s, "a-4", "a-3")), "stale-epoch", "", "", "disk-full", "")
		consume(t, s, me, "c", "", "q", 5)
		expect(t, p.taken(), "c a-1 again", "c a-2", "c a-4")
	})
}

func TestAPublishThatStoresNothingWritesNothingAndItsRepeatIsMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &journaltest.Log{}
		s, p := restoreService(t, log)
		subscribe := func() {
			q := message.DestinationRequest{Do: "consume", At: "topic:///t", To: me + "/destinations/c", Credit: 9}
			if code := ask(t, s, me+"/destinations", q); code != 200 {
				t.Fatalf("subscribing got %d", code)
			}
		}
		writes := func(at, id string, try int) uint64 {
			before := s.Broker.Local().Journal().Writes()
			request := fmt.Appendf(nil, `{"do":"send","at":%q,"id":%q,"try":%d}`+"\n%[2]s", at, id, try)
			answered := make(chan uint64, 1)
			s.Handle(from, request, replyFunc(func(code uint64, _ message.DestinationAnswer) { answered <- code }))
			if code := <-answered; code != 200 {
				t.Fatalf("%s got %d", id, code)
			}
			return s.Broker.Local().Journal().Writes() - before
		}
		subscribe()
		if n := writes("topic:///t", "new", 1); n != 0 {
			t.Errorf("a publish to a non-durable subscriber wrote %d entries", n)
		}
		writes("topic:///t", "new", 2)
		writes("topic:///t", "old client", 0)
		writes("queue:///q", "job", 1)
		expect(t, p.taken(), "c new", "c old client")

		s, p = restoreService(t, log.Crash())
		subscribe()
		writes("topic:///t", "new", 2)
		writes("topic:///t", "old client", 0)
		writes("topic:///t", "next", 1)
		writes("queue:///q", "job", 2)
		writes("queue:///q", "lost job", 2)
		consume(t, s, me, "d", "", "q", 9)
		expect(t, p.taken(), "c new again", "c next", "d job", "d lost job")
	})
}

func TestNewSendsDoNotPushOutRecoveredIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &journaltest.Log{}
		recoverRequestIDs(journaltest.Admission(log.Open(t))).add(keyOf("slow client"))
		synctest.Wait()
		ids := recoverRequestIDs(journaltest.Admission(log.Crash().Open(t)))
		for range maxStoredIDs + 1 {
			ids.add(requestKey{})
		}
		if !ids.storedEarlier(keyOf("slow client")) || len(ids.recent) != maxStoredIDs {
			t.Errorf("%d recovered and %d recent IDs", len(ids.recovered), len(ids.recent))
		}
	})
}
