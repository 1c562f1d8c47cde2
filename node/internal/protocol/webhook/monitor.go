package webhook

import (
	"log/slog"
	"sync"
	"time"
)

const logInterval = 10 * time.Second

// Stats describe one webhook. The counts begin when the node starts it.
type Stats struct {
	Name     string
	Requests [results]uint64 // by Result
	Duration time.Duration   // of all requests
	Backlog  int             // messages that are not delivered yet
}

// A monitor counts the requests of a webhook, and logs at most one failure and one recovery in each interval.
type monitor struct {
	logger *slog.Logger

	mu         sync.Mutex
	stats      Stats
	logged     time.Time
	suppressed int
	failing    bool // the last log line reported a failure
}

func (m *monitor) note(id string, o outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stats.Requests[o.result]++
	m.stats.Duration += o.took
	switch {
	case o.result == Delivered:
		if m.failing {
			m.failing = false
			m.logger.Warn("webhook delivers again")
		}
	case time.Since(m.logged) < logInterval:
		m.suppressed++
	default:
		m.logger.Warn("webhook request failed", "id", id, "error", o.cause, "suppressed", m.suppressed)
		m.logged = time.Now()
		m.suppressed = 0
		m.failing = true
	}
}

func (m *monitor) read() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stats
}
