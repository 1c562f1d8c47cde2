package brokertest

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// inbox implements broker.Receiver.
type inbox struct {
	mu         sync.Mutex
	deliveries []*broker.Delivery
	more       chan struct{}
}

func newInbox() *inbox { return &inbox{more: make(chan struct{}, 1)} }

// Deliver implements broker.Receiver.
func (i *inbox) Deliver(d *broker.Delivery) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.deliveries = append(i.deliveries, d)
	select {
	case i.more <- struct{}{}:
	default:
	}
}

// take waits for n deliveries.
func (i *inbox) take(t *testing.T, n int) []*broker.Delivery {
	t.Helper()
	limit := time.After(timeouts.Short)
	for {
		i.mu.Lock()
		if len(i.deliveries) >= n {
			taken := i.deliveries[:n]
			i.deliveries = i.deliveries[n:]
			i.mu.Unlock()
			return taken
		}
		i.mu.Unlock()
		select {
		case <-i.more:
		case <-limit:
			t.Fatalf("%d of %d deliveries came", len(i.deliveries), n)
		}
	}
}

func (i *inbox) count() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.deliveries)
}

func bodies(ds []*broker.Delivery) (all []string) {
	for _, d := range ds {
		all = append(all, string(d.Message.Body))
	}
	return all
}

func expect(t *testing.T, ds []*broker.Delivery, want ...string) {
	t.Helper()
	if got := bodies(ds); !slices.Equal(got, want) {
		t.Errorf("%v came, and not %v", got, want)
	}
}

var (
	queue = address.Destination{Routing: address.Anycast, Name: "q"}
	topic = address.Destination{Routing: address.Multicast, Name: "t"}
	dead  = address.Destination{Routing: address.Anycast, Name: "dead"}
)

type bench struct {
	t *testing.T
	broker.Broker
}

func (b bench) create(d address.Destination, s broker.Settings) {
	b.t.Helper()
	if err := b.Create(broker.Address{Destination: d, Settings: s}); err != nil {
		b.t.Fatal(err)
	}
}

func (b bench) send(d address.Destination, texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		if err := b.Send(d, &broker.Message{To: d, Body: []byte(text), QoS: 1}); err != nil {
			b.t.Fatalf("%s: %v", text, err)
		}
	}
}

func (b bench) queue(d address.Destination) broker.Queue {
	b.t.Helper()
	q, err := b.Queue(d)
	if err != nil {
		b.t.Fatal(err)
	}
	return q
}

func (b bench) subscribe(id broker.ID, filters ...string) broker.Queue {
	b.t.Helper()
	q, err := b.Subscription(id, broker.Settings{})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, f := range filters {
		q.Bind(broker.Binding{Filter: f, Pattern: f != "t" && f != "u", QoS: 2})
	}
	return q
}

func (b bench) consume(q broker.Queue, credit int, o broker.ConsumerOptions) (*inbox, broker.Consumer) {
	b.t.Helper()
	i := newInbox()
	c, err := q.Consume(i, o)
	if err != nil {
		b.t.Fatal(err)
	}
	c.Grant(credit)
	return i, c
}
