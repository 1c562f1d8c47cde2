package pacing

import "time"

// web/src/transport/meter.ts has the same values.
const (
	// SlowestRate is the rate, in bytes per second, of the slowest link on which the guarantees hold.
	SlowestRate = 8000
	// FirstBudget is the budget of a link whose rate is unknown.
	FirstBudget = 8 << 10
	// MaxBudget equals the largest window of a session.
	MaxBudget = 16 << 20

	minBudget = 2 << 10 // beyond what the slowest link holds in a round trip
	maxGrowth = 8       // one measurement justifies a budget of at most this many times its bytes

	targetQueue = 300 * time.Millisecond // how long the bytes in flight may wait for a full link
	// shortQueue is the wait up to which the link counts as keeping up. Its budget then has room for spareTime more.
	shortQueue = 50 * time.Millisecond
	spareTime  = 900 * time.Millisecond
	// spareTrips replaces spareTime on a long link, where the budget must grow faster than a session's flight. A frame
	// that waited for the budget would end the session's slow start.
	spareTrips = 3
	// A small budget costs both ends CPU time for each packet, and a busy host would look ever slower. So what a link
	// moves beyond SlowestRate may wait for efficientQueue, up to efficientBudget.
	efficientQueue  = 800 * time.Millisecond
	efficientBudget = 64 << 10
	// floorLifetime is how long the budget's lower bound lasts. Other programs' queues come and go, and a budget that
	// shrank between them would give up the link.
	floorLifetime = 10 * time.Second
	// That holds for fastLifetime after a link has moved fastRate. On a slower one, the wait is behind this socket's
	// other direction, and the two budgets would raise each other.
	fastRate     = 2 * SlowestRate
	fastLifetime = time.Minute
	// longestRoundTrip exceeds that of any link on which the guarantees hold. A longer delay is a queue or a pause.
	longestRoundTrip = 2 * time.Second
	// markInterval is the time between marks on a full link.
	markInterval = 150 * time.Millisecond
	// proofLifetime and two round trips are how long a budget lasts without being used, because the link may have become
	// slower. TCP starts slowly again after such a pause too.
	proofLifetime = time.Second
	// A queue cannot be told from a round trip that has grown, except by letting it drain. That idles the link for one
	// round trip, so the pauses between the drains double.
	firstDrainPause = 2 * time.Second
	maxDrainPause   = time.Minute
	maxMarks        = 64
)

// A Meter measures a link with marks: the sender puts them between its messages, and the receiver echoes them. Bytes
// that wait in a kernel or a router delay everything behind them, so the sender keeps what exceeds the budget.
//
// A Meter admits everything until the first echo or a call of Enforce, because the receiver may echo nothing. It is not
// safe for concurrent use. Create it with NewMeter.
type Meter struct {
	progress Progress
	enforced bool
	// drainTo, unless it is 0, is the offset that must arrive before a mark measures the round trip again.
	drainTo    int64
	drainedAt  time.Time // when the last drain began or ended
	drainPause time.Duration

	// Totals of bytes: sent, followed by a mark, and known to have arrived.
	sent, marked, arrived int64
	since                 time.Time // when the link began to carry the bytes now in flight
	sendingSince          time.Time // when the sender began to send them
	marks                 []mark    // without an echo, oldest first
	lastMark              uint64
	markedAt              time.Time
	queuedAt              time.Time // when an echo last showed a queue
	// staleTo is the offset at which the budget last expired. Earlier bytes may fill the new one, but are no backlog.
	staleTo int64

	floor   int // the highest recent lower bound of the budget
	floorAt time.Time
	fastAt  time.Time // when the link last moved fastRate
}

type mark struct {
	id     uint64
	offset int64     // Meter.sent
	ahead  int       // the bytes in flight before it
	since  time.Time // Meter.since
	sentAt time.Time
	alone  bool // it meets no queue
	// sending is how long the sender took for the bytes ahead.
	sending time.Duration
}

// NewMeter returns the meter of a new socket.
func NewMeter() Meter { return Meter{progress: Unmeasured} }

// Progress returns the current measurements.
func (m *Meter) Progress() Progress { return m.progress }

// Enforce applies the budget from now on. Call it if the receiver is known to echo marks.
func (m *Meter) Enforce() { m.enforced = true }

// Enforced reports whether the budget applies.
func (m *Meter) Enforced() bool { return m.enforced }

func (m *Meter) draining() bool { return m.drainTo != 0 }

// Congested reports whether bytes have lately waited for the link itself, and not just for the budget to grow.
func (m *Meter) Congested(now time.Time) bool { return m.recent(now, m.queuedAt) && !m.draining() }

func (m *Meter) inFlight() int { return int(m.sent - m.arrived) }

// Full reports whether the sender must wait for an echo. Otherwise it may send one message of any size.
func (m *Meter) Full() bool { return m.enforced && (m.draining() || m.inFlight() >= m.progress.Budget) }

// Advance applies the time that has passed. Call it before Full and Sent.
func (m *Meter) Advance(now time.Time) {
	if len(m.marks) > 0 || m.draining() {
		return
	}
	// Even the slowest link has moved these bytes by now, so light traffic needs no marks.
	if now.Sub(m.since) >= TransferTime(m.inFlight()) {
		m.arrived = m.sent
		m.marked = m.sent
		m.since = now
		m.sendingSince = now
	}
	if now.After(m.progress.ValidUntil) {
		if m.progress.Budget > FirstBudget {
			m.staleTo = m.sent
		}
		m.progress.expire()
	}
}

// Sent counts a message.
func (m *Meter) Sent(size int) { m.sent += int64(size) }

// Offset returns the bytes that were sent so far.
func (m *Meter) Offset() int64 { return m.sent }

// Arrived returns how many of those are known to have arrived.
func (m *Meter) Arrived() int64 { return m.arrived }

// Unmarked reports whether a further mark would confirm more bytes than those in flight do.
func (m *Meter) Unmarked() bool { return m.marked < m.sent && len(m.marks) < maxMarks }

// Waited returns for how long the oldest mark, if any, has awaited its echo, counted from the previous echo.
func (m *Meter) Waited(now time.Time) time.Duration {
	if len(m.marks) == 0 {
		return 0
	}
	return min(now.Sub(m.since), now.Sub(m.marks[0].sentAt))
}

// Moved records that the socket moves a backlog in the other direction.
func (m *Meter) Moved(now time.Time) { m.progress.MovedAt = now }

// MarkDue reports whether a mark must follow the last message.
func (m *Meter) MarkDue(now time.Time) bool {
	unmarked := int(m.sent - m.marked)
	switch {
	case !m.enforced || len(m.marks) >= maxMarks:
		return false
	case m.draining():
		return m.marked < m.drainTo || m.arrived >= m.drainTo
	case len(m.marks) == 0 && (m.Full() || m.doubtsRoundTrip(now)):
		return true
	}
	interval := m.progress.Budget / 2
	if m.busy(now) {
		interval = min(interval, max(bytesIn(markInterval, m.progress.Rate), minBudget/2))
	}
	return unmarked >= interval
}

// busy reports whether the socket is moving a backlog.
func (m *Meter) busy(now time.Time) bool { return m.recent(now, m.progress.MovedAt) }

// recent reports whether at is within the last two flights.
func (m *Meter) recent(now, at time.Time) bool {
	return now.Sub(at) < 2*(m.progress.RoundTrip+targetQueue)
}

// doubtsRoundTrip reports whether a long round trip should be timed again, because a busy host may have delayed the
// few echoes so far.
func (m *Meter) doubtsRoundTrip(now time.Time) bool {
	pause := time.Duration(min(m.lastMark, 60)) * time.Second
	return m.progress.RoundTrip > shortQueue && now.Sub(m.markedAt) > pause && !m.busy(now)
}

// Mark records a mark, which the caller sends next, and returns its ID. The first is 1.
func (m *Meter) Mark(now time.Time) (id uint64) {
	m.lastMark++
	drained := m.draining() && m.arrived >= m.drainTo
	if drained {
		m.drainTo = 0
		m.sendingSince = now
	}
	m.marks = append(m.marks, mark{
		id: m.lastMark, offset: m.sent, ahead: m.inFlight(), since: m.since, sentAt: now,
		alone: drained || m.lastMark == 1, sending: now.Sub(m.sendingSince),
	})
	m.marked = m.sent
	m.markedAt = now
	return m.lastMark
}

// Echoed records the echo of a mark, which also confirms the earlier ones. It reports whether the mark was
// outstanding.
func (m *Meter) Echoed(now time.Time, id uint64) bool {
	if len(m.marks) == 0 || id < m.marks[0].id || id > m.lastMark {
		return false
	}
	wasFull := m.Full() && (m.draining() || m.sent-m.staleTo >= int64(m.progress.Budget))
	i := id - m.marks[0].id
	echoed := m.marks[i]
	m.marks = m.marks[i+1:]
	m.arrived = echoed.offset
	m.since = now
	m.sendingSince = echoed.sentAt
	if m.inFlight() == 0 {
		m.sendingSince = now
	}
	p := &m.progress
	took := now.Sub(echoed.sentAt)
	if echoed.alone {
		p.RoundTrip = took
		m.drainPause = min(max(2*m.drainPause, firstDrainPause, 8*took), maxDrainPause)
		m.drainedAt = now
	}
	p.RoundTrip = min(p.RoundTrip, took)
	queued := took - p.RoundTrip
	if queued > shortQueue {
		m.queuedAt = now
	}
	if wasFull || queued > shortQueue {
		p.MovedAt = now
	}
	m.enforced = true
	if !echoed.alone {
		m.resize(now, echoed, queued)
	}
	return true
}

// resize sets the budget from the rate at which the bytes ahead of a mark arrived. queued is how long they delayed it.
func (m *Meter) resize(now time.Time, echoed mark, queued time.Duration) {
	p := &m.progress
	rate := float64(echoed.ahead) / max(now.Sub(echoed.since), time.Millisecond).Seconds()
	// Echoes that wait behind traffic in the other direction come in bunches, so a higher rate than the known one counts
	// only if the bytes also left that fast.
	sendRate := float64(echoed.ahead) / max(echoed.sending, time.Millisecond).Seconds()
	rate = min(rate, max(sendRate, float64(p.Rate)))
	span := p.RoundTrip + targetQueue
	if queued <= targetQueue/2 {
		span += p.RoundTrip // doubles the budget in each round trip
	}
	if !m.recent(now, m.queuedAt) {
		span += max(spareTime, spareTrips*p.RoundTrip)
	}
	efficient := min((rate-SlowestRate)*efficientQueue.Seconds(), efficientBudget)
	fits := int(min(max(rate*span.Seconds(), efficient), maxGrowth*float64(echoed.ahead), MaxBudget))
	proven := max(int(min(rate, float64(fits)/targetQueue.Seconds())), SlowestRate)
	if proven >= fastRate {
		m.fastAt = now
	}
	if fits >= p.Budget/2 || queued > targetQueue {
		p.ValidUntil = now.Add(proofLifetime + 2*p.RoundTrip)
	}
	if queued <= targetQueue {
		fits = max(fits, p.Budget)
		proven = max(proven, p.Rate)
	}
	// Even on the slowest link, this part of the delay is not due to the bytes ahead.
	foreign := p.RoundTrip + max(queued-TransferTime(echoed.ahead), 0)
	m.updateFloor(now, minBudget+bytesIn(min(foreign, longestRoundTrip), SlowestRate))
	p.Budget = max(fits, m.floor)
	p.Rate = proven
	m.considerDrain(now, queued, foreign)
}

// updateFloor replaces the floor, unless that is higher and still lasts.
func (m *Meter) updateFloor(now time.Time, floor int) {
	lasts := now.Sub(m.floorAt) <= floorLifetime && now.Sub(m.fastAt) <= fastLifetime
	if floor >= m.floor || !lasts {
		m.floor = floor
		m.floorAt = now
	}
}

// considerDrain begins a drain if a queue may be a longer round trip. It waits less if that is likely.
func (m *Meter) considerDrain(now time.Time, queued, foreign time.Duration) {
	pause := m.drainPause
	if foreign > m.progress.RoundTrip+targetQueue {
		pause = min(pause, 8*foreign)
	}
	if queued > shortQueue && now.Sub(m.drainedAt) > pause && !m.draining() {
		m.drainTo = m.sent
		m.drainedAt = now
	}
}

// TransferTime returns how long the slowest link takes for some bytes.
func TransferTime(bytes int) time.Duration { return time.Duration(bytes) * (time.Second / SlowestRate) }

func bytesIn(d time.Duration, rate int) int { return int(float64(rate) * d.Seconds()) }
