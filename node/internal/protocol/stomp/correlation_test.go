package stomp

import (
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestBinaryCorrelationDataIsEscapedAndRestored(t *testing.T) {
	s := &Server{}
	c := login(t, serve(t, s, ""), stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/requests", "id:1")
	requests := address.Destination{Routing: address.Anycast, Name: "requests"}
	for data, digits := range map[string]string{"\xff\x01": "ff01", "\x00\x07": "0007"} {
		if err := s.Broker.Send(requests, &broker.Message{To: requests, QoS: 1, CorrelationID: data}); err != nil {
			t.Fatal(err)
		}
		if got := c.next("MESSAGE").Value("correlation-id"); got != "ID:BINARY:"+digits {
			t.Errorf("%q became %q", data, got)
		}
		c.do("SEND", "", "destination:/queue/"+digits, `correlation-id:ID\cBINARY\c`+digits)
		answers, err := s.Broker.Queue(address.Destination{Routing: address.Anycast, Name: digits})
		if err != nil {
			t.Fatal(err)
		}
		if page, err := answers.Page(new(broker.Position), nil, 1); len(page) != 1 || page[0].CorrelationID != data {
			t.Errorf("%q came back as %+v, %v", data, page, err)
		}
	}
}
