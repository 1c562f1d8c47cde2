package host

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// A watchedContext records whether anybody has begun to wait for its end.
type watchedContext struct {
	context.Context
	watched atomic.Bool
}

func (c *watchedContext) Done() <-chan struct{} {
	c.watched.Store(true)
	return c.Context.Done()
}

func TestASendIsNotAbandonedBeforeTheLoopHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alice := startMemoryNode(t).connect(t, Options{})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		until := &watchedContext{Context: ended}
		resume := make(chan struct{})
		alice.inbox.put(task(func(*loop) { <-resume }))

		outcomes := make(chan error, 2)
		message := layer.Outgoing{To: "hyperty://" + testDomain + "/absent", Until: until}
		alice.layers.port.Send(message, func(err error) { outcomes <- err })
		if until.watched.Load() {
			t.Error("the end of the context can overtake the message")
		}
		close(resume)
		synctest.Wait()
		if len(outcomes) != 1 {
			t.Fatalf("%d outcomes, want 1", len(outcomes))
		}
		err := <-outcomes
		if layer.ErrorOf(err).Code != layer.Cancelled {
			t.Errorf("got %v, want a cancellation", err)
		}
	})
}
