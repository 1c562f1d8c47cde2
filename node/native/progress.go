package native

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// A measuringRuntime is a Runtime that knows how its clients' sockets move.
type measuringRuntime interface {
	Progress(client address.Address) pacing.Progress
}

func (s *Service) progress(client address.Address) pacing.Progress {
	if r, ok := s.Runtime.(measuringRuntime); ok {
		return r.Progress(client)
	}
	return pacing.Unmeasured
}

// A laggingRuntime is a Runtime that knows when its node was too busy to hear its clients.
type laggingRuntime interface {
	GraceExtension(since time.Time) time.Duration
}

// An excusingRuntime is a Runtime that knows which clients its node is still connecting.
type excusingRuntime interface {
	Excuses() *lag.Excuses
}

// A silenceTimer fires when a client has made no request for some time, and its socket has moved no backlog that a
// request could wait behind.
type silenceTimer struct {
	mu      sync.Mutex
	timer   *time.Timer
	stopped bool
}

func (s *Service) afterSilence(client address.Address, length time.Duration, silent func()) *silenceTimer {
	t := new(silenceTimer)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(length, func() {
		if quiet := time.Since(s.progress(client).MovedAt); quiet < length {
			t.reset(length - quiet)
		} else {
			silent()
		}
	})
	return t
}

func (t *silenceTimer) reset(length time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped {
		t.timer.Reset(length)
	}
}

func (t *silenceTimer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.timer.Stop()
}

// afterGrace runs task in a client's task queue when the client has been away for some time, not counting the time in
// which the node was too busy to hear it or was connecting it.
func (s *Service) afterGrace(client address.Address, since time.Time, length time.Duration, task func()) *lag.Timer {
	grace := lag.Grace{Since: since, Length: length}
	if r, ok := s.Runtime.(laggingRuntime); ok {
		grace.Lag = r.GraceExtension
	}
	if r, ok := s.Runtime.(excusingRuntime); ok {
		grace.Lag = r.Excuses().Extend(grace.Lag, lag.Runtime(client))
	}
	inTaskQueue := func(delay time.Duration, f func()) func() bool {
		return time.AfterFunc(delay, func() { s.schedule(client, f) }).Stop
	}
	return grace.Await(inTaskQueue, task)
}
