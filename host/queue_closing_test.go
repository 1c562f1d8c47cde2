package host_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

func TestAHandlerMayCloseAConsumerThatWaitsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := serveInBubble(t, "").Connect(host.Options{}).Queue("jobs")
		begun, proceed := make(chan struct{}), make(chan *host.Consumer)
		consumer, err := queue.Consume(t.Context(), func(*host.Delivered) error {
			close(begun)
			return (<-proceed).Close(t.Context())
		})
		host.Check(t, err)
		host.Check(t, queue.Send(t.Context(), "job"))
		<-begun
		time.AfterFunc(time.Second, func() { proceed <- consumer })
		limit, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		host.Check(t, consumer.CloseAndWait(limit))
	})
}

func TestClosingDoesNotWaitForAHandlerThatEndedItsGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := serveInBubble(t, "").Connect(host.Options{}).Queue("jobs")
		begun := make(chan struct{})
		consumer, err := queue.Consume(t.Context(), func(*host.Delivered) error {
			close(begun)
			runtime.Goexit()
			return nil
		})
		host.Check(t, err)
		host.Check(t, queue.Send(t.Context(), "job"))
		<-begun
		limit, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		host.Check(t, consumer.CloseAndWait(limit))
	})
}

func TestCloseAndWaitFailsUnlessTheNodeHasAllResults(t *testing.T) {
	for name, nodeAway := range map[string]bool{"a job runs": false, "the node is away": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := serveInBubble(t, "")
				queue := node.Connect(host.Options{}).Queue("jobs")
				consumer, err := queue.Consume(t.Context(), func(*host.Delivered) error {
					<-t.Context().Done()
					return nil
				})
				host.Check(t, err)
				if nodeAway {
					node.Close()
				} else {
					host.Check(t, queue.Send(t.Context(), "job"))
				}
				synctest.Wait()
				limit, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if consumer.CloseAndWait(limit) == nil {
					t.Error("it has succeeded")
				}
			})
		})
	}
}
