package native

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

// loseJob lets the node take a job from a client that is blocked.
func loseJob(t *testing.T) (*Service, post, sent) {
	s, p := withPost(t)
	consume(t, s, me, "mine", "run", "q", 1)
	send(t, s, "q", "job")
	job := <-p
	s.Present(me, false)
	time.Sleep(time.Minute)
	s.Present(me, true)
	return s, p, job
}

func counts(s *Service) []string {
	synctest.Wait()
	state := s.Broker.States()[0]
	return []string{fmt.Sprintf("%d waiting, %d held", state.Waiting, state.Held)}
}

func TestALateAcknowledgementIsHonoured(t *testing.T) {
	for _, takenOver := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, p, job := loseJob(t)
			accept := message.DestinationRequest{Do: "accept", To: job.to, Delivery: job.number}
			ask(t, s, other+"/destinations", accept) // only its client has a claim
			expect(t, counts(s), "1 waiting, 0 held")
			if takenOver {
				consume(t, s, other, "other", "", "q", 1)
				expect(t, p.taken(), "other job again")
			}
			ask(t, s, from, accept)
			expect(t, counts(s), "0 waiting, 0 held")
		})
	}
}

func TestAClaimExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, job := loseJob(t)
		time.Sleep(claimTime)
		ask(t, s, from, message.DestinationRequest{Do: "accept", To: job.to, Delivery: job.number})
		expect(t, counts(s), "1 waiting, 0 held")
	})
}

func TestAReturningClientKeepsTheJobThatItStillRuns(t *testing.T) {
	for do, want := range map[string][]string{"accept": nil, "return": {"mine job again"}} {
		synctest.Test(t, func(t *testing.T) {
			s, p, job := loseJob(t)
			ask(t, s, from, message.DestinationRequest{
				Do: "consume", At: "queue:///q", To: job.to, Life: "run", Credit: 1, Running: []uint64{job.number},
			})
			expect(t, p.taken())
			expect(t, counts(s), "0 waiting, 1 held")
			ask(t, s, from, message.DestinationRequest{Do: do, To: job.to, Delivery: job.number})
			expect(t, p.taken(), want...)
			expect(t, counts(s), fmt.Sprintf("0 waiting, %d held", len(want)))
		})
	}
}

// A phone in a tunnel has not crashed, so its backlog must not come one message in a round trip.
func TestAClientThatHasSurvivedGetsItsSuspectsTogether(t *testing.T) {
	for epoch, want := range [][]string{{"mine 1 again"}, {"mine 1 again", "mine 2 again"}} {
		synctest.Test(t, func(t *testing.T) {
			s, p := withPost(t)
			consume(t, s, me, "mine", "run", "q", 10)
			send(t, s, "q", "1", "2")
			to := (<-p).to
			p.taken()
			s.Present(me, false)
			time.Sleep(time.Minute)
			ask(t, s, from, message.DestinationRequest{Do: "consume", At: "queue:///q", To: to, Epoch: uint64(epoch)})
			expect(t, p.taken(), want...)
		})
	}
}

// A client lists a job as running until its result is confirmed, and sends that result only once.
func TestAJobThatFailedLateIsDeliveredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p, job := loseJob(t)
		ask(t, s, from, message.DestinationRequest{Do: "return", To: job.to, Delivery: job.number})
		ask(t, s, from, message.DestinationRequest{
			Do: "consume", At: "queue:///q", To: job.to, Life: "run", Credit: 1, Running: []uint64{job.number},
		})
		expect(t, p.taken(), "mine job again")
	})
}

func TestASuspectThatIsAcknowledgedLateIsNotSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "mine", "run", "q", 3)
		send(t, s, "q", "1", "2", "3")
		_, second, _ := <-p, <-p, <-p
		s.Present(me, false)
		time.Sleep(time.Minute)
		consume(t, s, other, "other", "", "q", 3)
		first := <-p
		ask(t, s, from, message.DestinationRequest{Do: "accept", To: second.to, Delivery: second.number})
		ask(t, s, other+"/destinations", message.DestinationRequest{Do: "accept", To: first.to, Delivery: first.number})
		expect(t, p.taken(), "other 3 again")
	})
}
