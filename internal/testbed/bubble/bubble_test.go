package bubble_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func TestOnlyWaitingTakesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		n := bubble.Start(t, server.Config{API: true})
		bob := n.Connect(host.Options{Name: "bob"})
		time.Sleep(time.Hour)
		response, err := n.Client.Post(n.HTTP()+"/api/v1/queues/jobs", "text/plain", strings.NewReader("a"))
		testbed.Check(t, err)
		response.Body.Close()
		if response.StatusCode >= http.StatusBadRequest {
			t.Error(response.Status)
		}
		testbed.Check(t, bob.Ready(t.Context()))
		if took := time.Since(start); took != time.Hour {
			t.Errorf("took %v, want an hour", took)
		}
	})
}

func TestRuntimeReplacesAStalledConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := bubble.Start(t, server.Config{})
		bob := n.Connect(host.Options{Name: "bob", Listener: func(*host.Message) {}})
		alice, router := n.ConnectRouted(host.Options{Name: "alice"})
		router.Forget()
		start := time.Now()
		_, err := alice.Post(host.Draft{To: bob.Address()}).Result()
		testbed.Check(t, err)
		if time.Since(start) == 0 {
			t.Error("the message passed the stalled connection")
		}
	})
}
