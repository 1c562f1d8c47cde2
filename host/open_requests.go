package host

import (
	"sync/atomic"
	"time"
)

// openTime is how long a request counts as open at least. It counts twice as long at most, because some are never
// answered.
const openTime = 10 * time.Second

// openRequests counts the requests whose listeners have returned without a final response, which may yet follow. The
// mailbox's lock guards it.
type openRequests struct{ current, previous *openPeriod }

type openPeriod struct {
	count atomic.Int64
	until time.Time
}

// add counts m until its final response, if it is a request without one.
func (o *openRequests) add(m *Message) {
	if !m.WantsReply() || m.replied.Load() {
		return
	}
	now := time.Now()
	if o.current == nil || now.Add(openTime).After(o.current.until) {
		o.previous = o.current
		o.current = &openPeriod{until: now.Add(2 * openTime)}
	}
	o.current.count.Add(1)
	m.openIn.Store(o.current)
	if m.replied.Load() { // another goroutine has responded meanwhile
		m.endOpen()
	}
}

// endOpen stops counting a request as open. Any goroutine may call it.
func (m *Message) endOpen() {
	period := m.openIn.Swap(nil)
	if period != nil {
		period.count.Add(-1)
	}
}

// any reports whether a recent request has no final response.
func (o *openRequests) any() bool { return o.current.isOpen() || o.previous.isOpen() }

func (p *openPeriod) isOpen() bool {
	return p != nil && p.count.Load() > 0 && time.Now().Before(p.until)
}
