package pacing

import (
	"time"

	"github.com/hyroute/hyroute/internal/congestion"
)

const (
	// SlowestRate is the rate, in bytes per second, of the slowest link on which the guarantees hold.
	SlowestRate = 1000 * congestion.SlowestRate

	shortQueue = 50   // ms that a mark may be late on a link that keeps up
	markPause  = 1000 // ms between marks that no bytes make due
	maxMarks   = 512  // in flight; the largest limit needs fewer
)

var settings = &congestion.Default

// longestGap is what the slowest link needs for the bytes between two marks.
var longestGap = TransferTime(settings.First + LongestMessage)

// A Meter gives a socket's controller its samples: the sender puts marks between its messages, and the receiver echoes
// them. web/src/transport/meter.ts has the same steps.
//
// A Meter admits everything until the first echo or a call of Enforce, because the receiver may echo nothing. It is not
// safe for concurrent use. The zero value is ready to use.
type Meter struct {
	controller congestion.Controller
	enforced   bool
	start      time.Time // the origin of the times in ms
	movedAt    time.Time

	// Totals of bytes: sent, followed by a mark, and known to have arrived.
	sent, marked, arrived int64
	unmarkedSince         uint64 // when the first byte after the last mark was sent
	burstFrom             int64  // samples leave out the bytes before this offset
	since                 uint64 // when the first byte of the next sample was sent
	marks                 []mark // without an echo, oldest first
	lastMark              uint64 // an ID
	waitingSince          uint64 // when the last echo came, or the wait for one began
}

type mark struct {
	congestion.Sample
	offset int64  // Meter.sent
	begun  uint64 // Meter.unmarkedSince
}

func (m *Meter) ms(now time.Time) uint64 {
	if m.start.IsZero() {
		m.start = now
	}
	return uint64(max(now.Sub(m.start).Milliseconds(), 0))
}

// Progress returns the current measurements.
func (m *Meter) Progress() Progress {
	c := &m.controller
	rate := uint64(c.Measured) * 1000 / (c.RoundTrip() + c.Queue(settings))
	roundTrip := time.Duration(c.RoundTrip()) * time.Millisecond
	return Progress{MovedAt: m.movedAt, RoundTrip: roundTrip, Rate: max(int(rate), SlowestRate), Limit: m.Limit()}
}

// Enforce applies the limit from now on. Call it if the receiver is known to echo marks.
func (m *Meter) Enforce() { m.enforced = true }

// Enforced reports whether the limit applies.
func (m *Meter) Enforced() bool { return m.enforced }

// Limit returns how many bytes may be in flight.
func (m *Meter) Limit() int { return m.controller.Limit(settings) }

func (m *Meter) inFlight() int { return int(m.sent - m.arrived) }

// Full reports whether the sender must wait for an echo. Otherwise it may send one message of any size.
func (m *Meter) Full() bool { return m.enforced && m.inFlight() >= m.Limit() }

// Sent counts a message.
func (m *Meter) Sent(now time.Time, size int) {
	at := m.ms(now)
	// Even the slowest link has moved the earlier bytes by now, so light traffic needs no marks.
	if len(m.marks) == 0 && at >= m.unmarkedSince+uint64(m.sent-m.marked)/congestion.SlowestRate {
		m.marked = m.sent
		m.arrived = m.sent
	}
	if m.marked == m.sent {
		m.unmarkedSince = at
	}
	// A few bytes from before a burst would hide its rate.
	if m.inFlight() < m.markInterval() && at > m.since+shortQueue {
		m.burstFrom = m.sent
		m.since = at
	}
	m.sent += int64(size)
}

// Offset returns the bytes that were sent so far.
func (m *Meter) Offset() int64 { return m.sent }

// Arrived returns how many of those are known to have arrived.
func (m *Meter) Arrived() int64 { return m.arrived }

// Unmarked reports whether a further mark would confirm more bytes than those in flight do.
func (m *Meter) Unmarked() bool { return m.marked < m.sent && len(m.marks) < maxMarks }

// AwaitsEcho reports whether a mark is in flight.
func (m *Meter) AwaitsEcho() bool { return len(m.marks) > 0 }

// Stalled reports whether no echo has come for longer than any link needs.
func (m *Meter) Stalled(now time.Time) bool {
	waited := time.Duration(m.ms(now)-m.waitingSince) * time.Millisecond
	return len(m.marks) > 0 && waited > longestGap
}

// Unwatched reports whether a mark should follow the echo of the other side's mark. Those come only with heavy traffic,
// and only a late echo shows this side that its answers wait behind that.
func (m *Meter) Unwatched(now time.Time) bool {
	return m.enforced && len(m.marks) == 0 && m.ms(now) > m.waitingSince+markPause
}

// FarBehind reports whether the link moves, but a message would wait so long that its sender could take that for a
// loss. held is how many bytes wait ahead of it, beside those in flight.
func (m *Meter) FarBehind(held int) bool {
	if len(m.marks) == 0 || m.movedAt.IsZero() {
		return false
	}
	wait := max(m.ms(m.movedAt), m.marks[0].At) - m.marks[0].At + uint64(held)*1000/uint64(m.Progress().Rate)
	return wait > 4*congestion.LongestRoundTrip && time.Since(m.movedAt) < longestGap
}

// Moved records that the socket moves a backlog in the other direction.
func (m *Meter) Moved(now time.Time) { m.movedAt = now }

// Heard records that the socket has brought data while a mark is in flight. An overdue echo waits behind that data.
func (m *Meter) Heard(now time.Time) {
	m.controller.Heard(settings, m.ms(now))
	if m.controller.Base > 0 && m.isLate(now, m.marks[0]) {
		m.movedAt = now
	}
}

func (m *Meter) isLate(now time.Time, x mark) bool {
	return m.ms(now) > x.At+m.controller.Base+shortQueue
}

// MarkDue reports whether a mark must follow the last message. Marks are never far apart, so that a link which has
// become slow still shows progress.
func (m *Meter) MarkDue() bool {
	if !m.enforced || !m.Unmarked() {
		return false
	}
	// A busy host may have delayed the few echoes so far, so a long round trip is timed again now and then.
	pause := min(markPause*m.lastMark, settings.Memory)
	if len(m.marks) == 0 && m.controller.RoundTrip() > shortQueue && m.unmarkedSince > m.waitingSince+pause {
		return true
	}
	return int(m.sent-m.marked) >= m.markInterval()
}

func (m *Meter) markInterval() int {
	return min(max(m.Limit()/8, settings.Least), settings.First)
}

// Mark records a mark, which the caller sends next, and returns its ID. The first is 1.
func (m *Meter) Mark(now time.Time) (id uint64) {
	sample := congestion.Sample{At: m.ms(now), Since: m.since, Bytes: int(m.sent - max(m.arrived, m.burstFrom))}
	if len(m.marks) == 0 {
		m.waitingSince = sample.At
	}
	m.marks = append(m.marks, mark{sample, m.sent, m.unmarkedSince})
	m.marked = m.sent
	m.lastMark++
	return m.lastMark
}

// Echoed records the echo of a mark, which also confirms the earlier ones. It reports whether the mark was in flight.
func (m *Meter) Echoed(now time.Time, id uint64) bool {
	if id > m.lastMark || m.lastMark-id >= uint64(len(m.marks)) {
		return false
	}
	i := len(m.marks) - 1 - int(m.lastMark-id)
	echoed := m.marks[i]
	wasFull := m.Full()
	m.marks = m.marks[i+1:]
	m.arrived = echoed.offset
	next := m.unmarkedSince
	if len(m.marks) > 0 {
		next = m.marks[0].begun
	}
	m.since = max(m.since, next)
	m.waitingSince = m.ms(now)
	m.enforced = true
	transport := m.controller.TCPDelay(settings, m.ms(now), echoed.Sample)
	m.controller.Confirmed(settings, m.ms(now), echoed.Sample, transport)
	if wasFull || m.isLate(now, echoed) {
		m.movedAt = now
	}
	return true
}

// TransferTime returns how long the slowest link takes for some bytes.
func TransferTime(bytes int) time.Duration { return time.Duration(bytes) * (time.Second / SlowestRate) }
