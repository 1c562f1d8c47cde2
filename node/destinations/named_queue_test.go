package destinations

import (
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestNamedQueueThatIsCalledAQueue(t *testing.T) {
	const ofTopic, ofQueue = "topic:///news::audit", "queue:///news::audit"
	for addresses, want := range map[string]string{
		`"topic:///news::audit"`:                         ofTopic,
		`"topic:///news::audit", "queue:///news"`:        ofTopic,
		`"topic:///news"`:                                ofTopic,
		`"topic:///news::audit", "queue:///news::audit"`: ofQueue,
		`"topic:///news", "queue:///news"`:               ofQueue,
		``:                                               ofQueue,
	} {
		for _, request := range []Request{
			{Transport: AMQP, Name: "news::audit", Type: "anycast", Use: Consume},
			{Transport: AMQP, Name: "news::audit", Type: "anycast", Use: Send},
			{Transport: STOMP, Name: "/queue/news::audit", Use: Consume},
			{Transport: MQTT, Name: ofQueue, Use: Consume},
			{Transport: Native, Name: ofQueue, Use: Consume},
		} {
			b := &broker.Memory{}
			r, err := resolverOf("addresses: ["+addresses+"]", b)
			if err != nil {
				t.Fatal(err)
			}
			queue := address.Destination{Routing: address.Anycast, Name: "news"}
			hadQueue := b.Has(queue)
			got, err := r.Resolve(request)
			if err != nil || got.Destination.String() != want {
				t.Errorf("with [%s], %+v is %s, %v; want %s", addresses, request, got.Destination, err, want)
			}
			if want == ofTopic && b.Has(queue) != hadQueue {
				t.Errorf("with [%s], %+v created the queue news", addresses, request)
			}
		}
	}
}
