package host_test

import (
	"bytes"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/runtime/message"
)

// A node that crashes between receiving a send and answering it leaves the session with nothing to retransmit.
func TestQueueSendIsRepeatedWhenItsReplyIsLost(t *testing.T) {
	t.Run("with a notice", func(t *testing.T) {
		checkLostReply(t, host.Recheck, 2502*time.Millisecond) // a probe after 2 s and two round trips, and a pause
	})
	t.Run("without one", func(t *testing.T) {
		checkLostReply(t, func(*host.Runtime) {}, 20520*time.Millisecond) // a probe after 20 s, and a pause
	})
}

var timeLeft = regexp.MustCompile(`"wait":\d+`)

func checkLostReply(t *testing.T, afterLoss func(*host.Runtime), want time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		connect := host.StartMemoryNode(t)
		service, requests := connect(t, host.Options{Name: "destinations"}), make(chan []byte, 100)
		service.Listen(func(m *host.Message) {
			if requests <- timeLeft.ReplaceAll(m.Bytes(), nil); len(requests) > 1 {
				m.ReplyCode(200, message.DestinationAnswer{})
			}
		})
		host.Check(t, service.Registered(t.Context()))
		client := connect(t, host.Options{})
		host.Check(t, client.Ready(t.Context()))
		synctest.Wait() // a connection that opens after the send would count as a notice
		start := time.Now()
		time.AfterFunc(time.Second, func() { afterLoss(client) })
		send(t, client, "job")
		host.WantElapsed(t, start, want)
		first := <-requests
		repeat := bytes.Replace(first, []byte(`"try":1`), []byte(`"try":2`), 1)
		for len(requests) > 0 {
			if later := <-requests; bytes.Equal(later, repeat) && !bytes.Equal(later, first) {
				return
			}
		}
		t.Error("the send was not repeated with the same ID, as a second try")
	})
}
