package backpressure

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

var patient = Sender{Patience: Patience, Present: func() bool { return true }}

type worker struct {
	broker.Consumer
	latest *broker.Delivery
}

func (w *worker) Deliver(d *broker.Delivery) { w.latest = d }

func (w *worker) takeOne() {
	w.Grant(1)
	w.latest.Accept()
}

func consume(t *testing.T, q broker.Queue) *worker {
	w := &worker{}
	var err error
	if w.Consumer, err = q.Consume(w, broker.ConsumerOptions{}); err != nil {
		t.Fatal(err)
	}
	return w
}

// Waiting senders are not woken for each message that leaves, or thousands would keep the node busy with refusals.
func TestManyWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker.Memory{}
		d := address.Destination{Routing: address.Anycast, Name: "q"}
		const most, senders = 800, 400
		if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Messages: most}}); err != nil {
			t.Fatal(err)
		}
		var lock sync.Mutex
		tried := 0
		send := func() error {
			lock.Lock()
			defer lock.Unlock()
			tried++
			return b.Send(d, &broker.Message{To: d, QoS: 1})
		}
		var crowd sync.WaitGroup
		for range most + senders {
			crowd.Go(func() {
				if err := patient.Retry(send); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		q, err := b.Queue(d)
		if err != nil {
			t.Fatal(err)
		}
		w := consume(t, q)
		for range senders {
			synctest.Wait()
			w.takeOne()
		}
		start := time.Now()
		crowd.Wait() // who is not told looks now and then
		if took := time.Since(start); took > time.Second || tried > 5*(most+senders) {
			t.Errorf("%d attempts for %d messages, the last after %v", tried, most+senders, took)
		}
	})
}

// Where many wait and few leave, nobody is refused for as long as some do.
func TestFewLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker.Memory{}
		d := address.Destination{Routing: address.Anycast, Name: "q"}
		const most = 80
		if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Messages: most}}); err != nil {
			t.Fatal(err)
		}
		var crowd sync.WaitGroup
		for range 2 * most {
			crowd.Go(func() {
				send := func() error { return b.Send(d, &broker.Message{To: d, QoS: 1}) }
				if err := patient.Retry(send); err != nil {
					t.Error(err)
				}
			})
		}
		q, err := b.Queue(d)
		if err != nil {
			t.Fatal(err)
		}
		w := consume(t, q)
		for range most {
			time.Sleep(5 * time.Second)
			w.takeOne()
		}
		crowd.Wait()
	})
}
