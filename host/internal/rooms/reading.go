package rooms

import (
	"context"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// reading follows the application's loop over a room's events, to warn if it holds up messages. Membership.monitor
// guards it.
type reading struct {
	events   uint64 // changes with each event that the application gets
	handling bool   // it has yet to come back from the last one
	sender   string // the ID of the member that the last one is about
	holdUp   layer.HoldUpMonitor
}

// watchReader sets up the warning.
func (m *Membership) watchReader() {
	r := &m.reading
	r.holdUp.After = m.port.After
	r.holdUp.Warn = func() { m.port.Warn(&layer.HeldUp{Subject: Label(m.name)}) }
	r.holdUp.Blocker = func() any {
		m.monitor.Lock()
		defer m.monitor.Unlock()
		if !r.handling || m.alive.Err() != nil || !m.state.Events.hasMessages() {
			return nil
		}
		return r.events
	}
	m.state.Events.arrived = func() {
		if r.handling {
			r.holdUp.Start()
		}
	}
}

// Next waits for the next event. It reports false if ctx has ended, or if the membership has ended and all events have
// been read.
func (m *Membership) Next(ctx context.Context) (e Event, ok bool) {
	if ctx.Err() == nil {
		m.monitor.Await(ctx, func() bool {
			e, ok = m.standing.next()
			m.reading.handling = ok
			m.reading.events++
			m.reading.sender = e.Member.ID
			if ok && m.state.Events.events.Len() > 0 {
				m.reading.holdUp.Start()
			}
			return ok || m.alive.Err() != nil
		})
	}
	return e, ok
}

// answerHoldsUp reports whether a send to this member answers the current event, and keeps messages waiting. The caller
// holds the monitor.
func (m *Membership) answerHoldsUp(to uint64) bool {
	answers := to != 0 && m.reading.handling && m.state.Roster.Lookup(to) == m.reading.sender
	return answers && m.state.Events.hasMessages()
}

// StopReading says that the application has finished with the last event, and may not call Next again.
func (m *Membership) StopReading() {
	m.monitor.Lock()
	defer m.monitor.Unlock()
	m.reading.handling = false
}
