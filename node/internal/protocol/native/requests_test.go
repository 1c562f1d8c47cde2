package native

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/message"
)

func submit(t *testing.T, s *Service, q message.DestinationRequest, body string) <-chan message.DestinationAnswer {
	t.Helper()
	head, err := json.Marshal(q)
	if err != nil {
		t.Fatal(err)
	}
	answer := make(chan message.DestinationAnswer, 1)
	s.Handle(from, append(head, "\n"+body...), replyFunc(func(_ uint64, a message.DestinationAnswer) { answer <- a }))
	return answer
}

func TestEpochChangesOnlyAfterTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := withPost(t)
		renew := message.DestinationRequest{Do: "consume", At: "queue:///q", To: from + "/1"}
		first := <-submit(t, s, renew, "")
		for _, away := range []int64{first.Lease - 1, first.Lease + 1} {
			s.Present(me, false)
			time.Sleep(time.Duration(away) * time.Millisecond)
			if same := (<-submit(t, s, renew, "")).Epoch == first.Epoch; same != (away < first.Lease) {
				t.Errorf("after %d ms: same epoch is %t", away, same)
			}
		}
	})
}

func TestLeaveEndsOnlyItsOwnRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "mine", "second", "q", 1)
		send(t, s, "q", "job")
		consume(t, s, other, "other", "", "q", 1)
		ask(t, s, from, message.DestinationRequest{Do: "leave", Life: "first"})
		expect(t, p.taken(), "mine job")
		ask(t, s, from, message.DestinationRequest{Do: "leave", Life: "second"})
		expect(t, p.taken(), "other job again")
	})
}

func TestSilentClientLosesItsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "mine", "", "q", 1)
		send(t, s, "q", "job")
		for _, want := range [][]string{{"mine job"}, {"other job again"}, nil} {
			consume(t, s, other, "other", "", "q", 1)
			time.Sleep(maxSilence - time.Second)
			expect(t, p.taken(), want...)
		}
	})
}

// slowStore completes a commit when the test says so.
type slowStore struct {
	*broker.Memory
	commits chan func()
}

func (b slowStore) Commit(batch broker.Batch, done func(error)) {
	b.commits <- func() { b.Memory.Commit(batch, done) }
}

func TestSendsArePipelinedAndDeduplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := slowStore{&broker.Memory{}, make(chan func(), 3)}
		s := newService(t, b)
		var answers []<-chan message.DestinationAnswer
		for _, id := range []string{"1", "2", "1"} {
			answers = append(answers, submit(t, s, message.DestinationRequest{Do: "send", ID: id, At: "q"}, id))
		}
		synctest.Wait()
		if len(b.commits) != 2 || len(answers[0])+len(answers[2]) != 0 {
			t.Fatalf("%d commits in flight, want 2 and no early answer", len(b.commits))
		}
		(<-b.commits)()
		(<-b.commits)()
		for _, answer := range answers {
			if a := <-answer; a.At != "queue:///q" {
				t.Errorf("%+v", a)
			}
		}
	})
}

func TestFullNodeCanBeDrained(t *testing.T) {
	for _, size := range []int{50 << 10, 5 << 20} {
		synctest.Test(t, func(t *testing.T) {
			memory, p := budget.New(8<<20), make(post, 1000)
			s := newService(t, &broker.Memory{Budget: memory})
			s.Budget, s.Runtime = memory, p.runtime()
			accepted, body := 0, strings.Repeat("x", size)
			for (<-submit(t, s, message.DestinationRequest{Do: "send", At: "q"}, body)).Reason != "memory-limit" {
				accepted++
			}
			consume(t, s, me, "lost", "", "q", 1)
			(<-p).done(errLost)
			consume(t, s, me, "mine", "", "q", 0)
			for range accepted {
				d := <-p
				d.done(nil)
				ask(t, s, from, message.DestinationRequest{Do: "accept", To: d.to, Delivery: d.number})
			}
			if left := memory.UsedBy(budget.Messages) + memory.UsedBy(budget.Buffers); left != 0 {
				t.Errorf("%d bytes are still charged", left)
			}
		})
	}
}

func TestRetainedQoS0ReachesANewSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		ask(t, s, from, message.DestinationRequest{Do: "send", At: "topic:///t"})
		topic := s.Broker.States()[0].At
		if err := s.Broker.Send(topic, &broker.Message{To: topic, Body: []byte("on"), Retain: true}); err != nil {
			t.Fatal(err)
		}
		ask(t, s, from, message.DestinationRequest{Do: "consume", At: "topic:///t", To: from + "/mine"})
		expect(t, p.taken(), "mine on")
	})
}
