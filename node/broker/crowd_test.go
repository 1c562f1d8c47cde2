package broker

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// hand is a Receiver that settles what it gets from another goroutine.
type hand chan *Delivery

func (h hand) Deliver(d *Delivery) { h <- d }

// Nobody waits for somebody who waits for him, whatever many do at once, and the counts are right in the end.
func TestCrowd(t *testing.T) {
	b := &Memory{Budget: budget.New(1 << 30)}
	defer checkNoLeak(t, b)
	dead := address.Destination{Routing: address.Anycast, Name: "dead"}
	settings := func(string) Settings {
		return Settings{Messages: 50, Attempts: 4, Rest: time.Microsecond, DeadLetter: dead}
	}
	b.Configure(settings)
	at := func(r *rand.Rand) address.Destination {
		return address.Destination{Routing: []address.Routing{address.Anycast, address.Multicast}[r.IntN(2)], Name: fmt.Sprint(r.IntN(4))}
	}
	message := func(r *rand.Rand) *Message {
		return &Message{To: at(r), QoS: 1, Retain: r.IntN(4) == 0, Body: []byte("x"), Group: fmt.Sprint(r.IntN(3))}
	}
	var crowd sync.WaitGroup
	var consumed sync.Map // the queues that can have dead letters
	for n := range uint64(8) {
		crowd.Go(func() {
			r, taken := rand.New(rand.NewPCG(n, 3)), make(hand, 1<<16)
			var consumers []Consumer
			consume := func(q Queue, err error) {
				if err != nil {
					return
				}
				if c, err := q.Consume(taken, ConsumerOptions{}); err == nil {
					consumed.Store(q, true)
					c.Grant(10)
					consumers = append(consumers, c)
				}
			}
			for range 3000 {
				d := at(r)
				switch r.IntN(14) {
				case 0:
					_ = b.Create(Address{Destination: d, Settings: settings("")})
				case 1:
					if r.IntN(10) == 0 {
						b.Delete(d)
					}
				case 2:
					b.Sweep()
				case 3:
					b.States()
				case 4:
					b.Configure(settings)
				case 5:
					consume(b.Queue(d))
				case 6:
					q, err := b.Subscription(ID{Name: fmt.Sprint(r.IntN(3))}, Settings{})
					if err == nil {
						q.Bind(Binding{Filter: d.Name, QoS: 1})
						q.Bind(Binding{Filter: "#", Pattern: true, QoS: 1})
						q.Add(&Message{To: d, Stored: true}, Binding{Filter: d.Name, QoS: 1})
						consume(q, err)
					}
				case 7:
					if len(consumers) > 0 {
						consumers[0].Close()
						consumers = consumers[1:]
					}
				case 8, 9:
					_ = b.SendAll([]*Message{message(r), message(r), message(r)})
				case 10, 11:
					_ = b.Send(d, message(r))
				default:
					for len(taken) > 0 {
						d := <-taken
						if r.IntN(3) == 0 {
							d.Return(true)
						} else {
							d.Accept()
						}
						for _, c := range consumers {
							c.Grant(1)
						}
					}
				}
			}
			for _, c := range consumers {
				c.Close()
			}
		})
	}
	crowd.Wait()
	// Timers keep retrying the dead letters that found no space. Let those through before looking.
	b.Configure(func(string) Settings { return Settings{DeadLetter: dead} })
	for key := range consumed.Range {
		q := key.(*queue)
		for q.mu.Lock(); len(q.failed.parked) > 0; {
			q.yield()
		}
		q.mu.Unlock()
	}
	for p := range b.tables().addresses.all() {
		if p.queue == nil {
			continue
		}
		if wrong := p.queue.check(); len(wrong) > 0 || p.queue.held() != 0 || len(p.queue.consumers.members) != 0 {
			t.Errorf("%s: %q, %d are held by %d", p.Name, wrong, p.queue.held(), len(p.queue.consumers.members))
		}
	}
}
