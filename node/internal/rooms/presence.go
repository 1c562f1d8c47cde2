package rooms

import (
	"math"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// probeAfter is the silence after which a member is probed, if it polls every 3 s or is in doubt.
	probeAfter = 15 * time.Second
	// quietProbeAfter is the same for other members. It bounds how long a frozen page stays in a room that is idle.
	quietProbeAfter = time.Hour
)

// A connectionChange says that a runtime's socket has opened or ended.
type connectionChange struct {
	runtime   address.Address
	connected bool
}

// disconnected starts the member's grace period.
func (m *member) disconnected() {
	m.feed.probe()
	if m.absence == nil {
		m.beginAbsence()
	}
}

// reconnected sends the member what it has missed. It now owes a sync, unless it has left while it was offline.
func (m *member) reconnected() {
	m.heard = time.Now()
	m.doubted = true
	m.review.wake()
	if m.absence != nil {
		m.feed.out.CatchUp()
	}
}

// probeIfSilent sends an empty packet, whose failure removes the member. A packet in flight serves as well.
func (m *member) probeIfSilent(now time.Time) {
	if now.Sub(m.heard) > m.silenceLimit() && len(m.feed.out.InFlight()) == 0 {
		m.heard = now
		m.doubted = false
		m.feed.probe()
	}
}

func (m *member) silenceLimit() time.Duration {
	switch {
	case !m.quiet || m.doubted:
		return probeAfter
	case m.sleeps:
		return math.MaxInt64
	}
	return quietProbeAfter
}

// synced handles a request from the member. That shows which connection it uses, and that it has returned.
func (m *member) synced(socketMode string) {
	m.heard = time.Now()
	m.doubted = false
	m.feed.out.Follow(socketMode)
	connected := m.feed.out.Connection().Refresh()
	if connected { // otherwise the request is older than the disconnect
		m.endAbsence()
	}
}

func (m *member) beginAbsence() {
	now := time.Now()
	m.awaitReturn(now, now)
}

// awaitReturn runs the grace period from start. A sync or the acknowledgement of a later packet ends it. A reconnection
// does not, because the runtime may be a reloaded page, which is in no room. The period counts from the new socket's
// last progress, because both may be waiting behind a backlog, and never from before Service.graceStart. since is the
// time of the disconnect.
func (m *member) awaitReturn(since, start time.Time) {
	s, c := m.room.service, m.feed.out.Connection()
	grace := max(s.options.Grace, m.timeout.lease)
	end := start.Add(c.Progress().Grace(grace))
	var timer *time.Timer
	timer = s.after(time.Until(end), func() {
		if m.absence != timer {
			return
		}
		connected := c.Refresh()
		progress := c.Progress() // the new socket may be on a longer link
		if connected {
			start = later(start, progress.MovedAt)
		}
		start = later(start, s.graceStart(since))
		if time.Since(start) < progress.Grace(grace) {
			m.awaitReturn(since, start)
		} else {
			s.evict(m, roomwire.ReasonLost)
		}
	})
	m.absence = timer
}

func (m *member) endAbsence() {
	if m.absence != nil {
		m.absence.Stop()
		m.absence = nil
	}
}
