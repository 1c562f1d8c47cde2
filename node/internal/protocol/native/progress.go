package native

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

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
		if quiet := time.Since(s.Runtime.Progress(client).MovedAt); quiet < length {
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
	late := s.Runtime.Excuses().Extend(s.Runtime.GraceExtension, lag.Runtime(client))
	grace := lag.Grace{Since: since, Length: length, Lag: late}
	inTaskQueue := func(delay time.Duration, f func()) func() bool {
		return time.AfterFunc(delay, func() { s.schedule(client, f) }).Stop
	}
	return grace.Await(inTaskQueue, task)
}
