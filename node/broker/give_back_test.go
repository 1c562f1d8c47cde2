package broker

import (
	"testing"
	"testing/synctest"
)

func TestAGroupStaysWithItsRunningJobAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, at, mine, theirs := &Memory{}, queueAt("q"), &handedOver{}, &handedOver{}
		_ = b.Create(Address{Destination: at})
		_ = b.Send(at, &Message{Body: []byte("1"), Group: "g"})
		_ = b.Send(at, &Message{Body: []byte("2"), Group: "g"})
		q, _ := b.Queue(at)
		worker, _ := q.Consume(mine, ConsumerOptions{})
		worker.Grant(1)
		running := mine.next(t, "1")
		worker.Grant(1)
		prefetched := mine.next(t, "2")
		worker.Suspend()
		worker.Resume(mine)

		worker.GiveBack([]*Delivery{prefetched})
		other, _ := q.Consume(theirs, ConsumerOptions{})
		other.Grant(1)
		theirs.next(t, "")
		running.Accept()
		worker.Grant(1)
		mine.next(t, "2")
	})
}
