package native

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/node/internal/services/servicestest"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// The service with its real runtime and real clients is in cmd/hyroute; here is what a client may do to others.

// sink is a runtime whose clients say nothing.
type sink struct{ servicestest.NoNode }

func (sink) Deliver(services.Delivery)   {}
func (sink) Absent(address.Address) bool { return false }

// delivering is a sink that passes deliveries to a function.
type delivering struct {
	sink
	deliver func(services.Delivery)
}

func (r delivering) Deliver(d services.Delivery) { r.deliver(d) }

// A replyFunc is a Responder for requests whose response is a message.DestinationAnswer.
type replyFunc func(code uint64, answer message.DestinationAnswer)

func (f replyFunc) Reply(code uint64, answer any) { f(code, answer.(message.DestinationAnswer)) }
func (replyFunc) Notify(any)                      {}
func (replyFunc) Deliver(services.Delivery)       {}

const me = "runtime://a.example/rfvkpp36xteyyalqn6cyrytg2yq5jqmk"

func newService(t *testing.T, b broker.Broker) *Service {
	t.Helper()
	r, err := destinations.New("a.example", destinations.Config{}, b)
	if err != nil {
		t.Fatal(err)
	}
	return &Service{Broker: b, Resolver: r, Runtime: sink{}, Auth: auth.New(nil, auth.Options{})}
}

func ask(t *testing.T, s *Service, from string, q message.DestinationRequest) uint64 {
	t.Helper()
	head, err := json.Marshal(q)
	if err != nil {
		t.Fatal(err)
	}
	codes := make(chan uint64, 1)
	s.Handle(from, head, replyFunc(func(code uint64, _ message.DestinationAnswer) { codes <- code }))
	return <-codes
}

// A queue is no durable subscription, whatever a client calls it: its end is not the client's to say.
func TestForgetAQueue(t *testing.T) {
	b := &broker.Memory{}
	s := newService(t, b)
	own := me + "/destinations"
	for _, q := range []message.DestinationRequest{
		{Do: "send", At: "queue:///orders"}, {Do: "consume", At: "queue:///orders", To: own + "/1", Durable: "mine"}, {Do: "close", To: own + "/1", Durable: "mine"},
	} {
		if code := ask(t, s, own, q); code != 200 {
			t.Errorf("%+v: %d", q, code)
		}
	}
	queue, err := b.Queue(address.Destination{Routing: address.Anycast, Name: "orders"})
	if err != nil || len(queue.Browse()) != 1 {
		t.Errorf("the message is gone (%v)", err)
	}
	for from, code := range map[string]uint64{"hyperty://a.example/x": 403, "nonsense": 403} {
		if got := ask(t, s, from, message.DestinationRequest{Do: "send", At: "queue:///orders"}); got != code {
			t.Errorf("%s: %d", from, got)
		}
	}
	if got := ask(t, s, own, message.DestinationRequest{Do: "consume", At: "queue:///orders", To: "runtime://a.example/other/x"}); got != 400 {
		t.Errorf("messages for somebody else: %d", got)
	}
}

// A request that is sent again, for its sender did not hear of the first one, is done once.
func TestSentTwice(t *testing.T) {
	b := &broker.Memory{}
	s := newService(t, b)
	for _, id := range []string{"1", "1", "2", "", ""} {
		if code := ask(t, s, me+"/destinations", message.DestinationRequest{Do: "send", ID: id, At: "queue:///q"}); code != 200 {
			t.Errorf("%d", code)
		}
	}
	queue, err := b.Queue(address.Destination{Routing: address.Anycast, Name: "q"})
	if err != nil || len(queue.Browse()) != 4 {
		t.Errorf("%d messages (%v)", len(queue.Browse()), err)
	}
}

// stuck is a broker where one address does not answer, as that of a node that is away.
type stuck struct {
	broker.Broker
	until chan struct{}
}

func (s stuck) Commit(batch broker.Batch, done func(error)) {
	if m := batch.Sends[0]; m.To.Name == "away" {
		<-s.until
	}
	s.Broker.Commit(batch, done)
}

// A client whose requests wait holds up no other, and is told when too many do.
func TestClientsDoNotWaitForEachOther(t *testing.T) {
	b := stuck{&broker.Memory{}, make(chan struct{})}
	s := newService(t, b)
	head := append([]byte(`{"do":"send","at":"queue:///away"}`+"\n"), make([]byte, maxQueuedBytes/8)...)
	refused := make(chan uint64, 100)
	for range 20 {
		s.Handle(me+"/destinations", head, replyFunc(func(code uint64, _ message.DestinationAnswer) { refused <- code }))
	}
	select {
	case code := <-refused:
		if code != 503 {
			t.Errorf("%d", code)
		}
	case <-time.After(timeouts.Short):
		t.Error("all of them wait")
	}
	if code := ask(t, s, "runtime://a.example/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa/destinations", message.DestinationRequest{Do: "send", At: "queue:///here"}); code != 200 {
		t.Errorf("another client: %d", code)
	}
	close(b.until)
}
