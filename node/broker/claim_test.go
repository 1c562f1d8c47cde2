package broker

import (
	"testing"
	"testing/synctest"
)

// loseFirstOfGroup returns a queue with two messages of a group, and the claim of a consumer that has lost the first.
func loseFirstOfGroup(t *testing.T) (Queue, Claim) {
	b, at, got := &Memory{}, queueAt("q"), &handedOver{}
	_ = b.Create(Address{Destination: at})
	_ = b.Send(at, &Message{Body: []byte("1"), Group: "g"})
	_ = b.Send(at, &Message{Body: []byte("2"), Group: "g"})
	q, _ := b.Queue(at)
	lost, _ := q.Consume(got, ConsumerOptions{})
	lost.Grant(1)
	claim := got.next(t, "1").Claim()
	lost.Close()
	return q, claim
}

func TestAResumedMessageHoldsBackItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, claim := loseFirstOfGroup(t)
		mine, theirs := &handedOver{}, &handedOver{}
		successor, _ := q.Consume(mine, ConsumerOptions{RetriesAlone: true})
		resumed := claim.Resume(successor)
		other, _ := q.Consume(theirs, ConsumerOptions{})
		other.Grant(1)
		theirs.next(t, "")
		successor.Grant(1)
		mine.next(t, "")
		resumed.Accept()
		mine.next(t, "2")
	})
}

func TestAMessageIsNotResumedOnceAnotherConsumerHasItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, claim := loseFirstOfGroup(t)
		theirs := &handedOver{}
		other, _ := q.Consume(theirs, ConsumerOptions{})
		other.Grant(1)
		theirs.next(t, "1").Return(true)
		successor, _ := q.Consume(&handedOver{}, ConsumerOptions{})
		if claim.Resume(successor) != nil {
			t.Error("two consumers have the group")
		}
	})
}
