package host_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/runtime/message"
)

// A node that crashes between receiving a send and answering it leaves the session with nothing to retransmit.
func TestQueueSendIsRepeatedWhenItsReplyIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := host.StartMemoryNode(t)
		service, requests := connect(t, host.Options{Name: "destinations"}), make(chan []byte, 100)
		service.Listen(func(m *host.Message) {
			if requests <- bytes.Clone(m.Bytes()); len(requests) > 1 {
				m.ReplyCode(200, message.DestinationAnswer{})
			}
		})
		host.Check(t, service.Registered(t.Context()))
		start := time.Now()
		send(t, connect(t, host.Options{}), "job")
		host.WantElapsed(t, start, 2502*time.Millisecond) // a probe after 2 s and two round trips, and a pause
		for first := <-requests; len(requests) > 0; {
			if bytes.Equal(<-requests, first) {
				return
			}
		}
		t.Error("the send was not repeated with the same ID")
	})
}
