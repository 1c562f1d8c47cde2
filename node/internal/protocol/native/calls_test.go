package native

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestOnlyARepeatedCallEndsTheConnectedRun(t *testing.T) {
	s := newService(t, &broker.Memory{})
	answers := make(chan message.DestinationAnswer, 2)
	post := func(head string) {
		s.Handle(from, []byte(head), replyFunc(func(_ uint64, a message.DestinationAnswer) { answers <- a }))
	}
	post(`{"do":"temporary","at":"anycast","life":"new"}`)
	temporary, _ := address.Queue((<-answers).At)
	for _, again := range []bool{false, true} {
		const call = `{"do":"send","at":"q","call":true,"correlationId":"1","wait":1,"life":"old","again":%v}`
		post(fmt.Sprintf(call, again))
		if !again {
			if reason := (<-answers).Reason; reason != "other-run" {
				t.Errorf("the first try got %q", reason)
			}
		}
		ask(t, s, from, message.DestinationRequest{Do: "accept"})
		if s.Broker.Has(temporary) == again {
			t.Errorf("after a call with again %v, the run's temporary queue exists: %v", again, !again)
		}
	}
}
