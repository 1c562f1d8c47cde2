package native

import "time"

const (
	// Beyond the link's round trip, a result takes this long to bring the next delivery. A feed's reports can be late,
	// but a shared queue allows little, because other consumers could run what one prefetches.
	sharedTurnaround  = 25 * time.Millisecond
	privateTurnaround = 250 * time.Millisecond
	// paceTime is the shortest time over which a pace is measured. A slow consumer prefetches that much work.
	paceTime = 250 * time.Millisecond
)

// A pace sizes the window of a consumer that has not chosen one: what its handlers finish in two round trips, and a
// reserve. While the window is the limit, it thus doubles in each round trip. The sender's lock guards a pace.
type pace struct {
	roundTrip func() time.Duration // with the turnaround
	handlers  int
	slow      bool // the client has given deliveries back, so the reserve follows its pace as well

	trip     time.Duration // the latest result of roundTrip
	since    time.Time     // when this period began
	finished int           // in this period
	rate     float64       // per second, in the previous one
}

func newPace(cons *consumer, handlers int) *pace {
	turnaround := privateTurnaround
	if cons.shared {
		turnaround = sharedTurnaround
	}
	p := &pace{handlers: min(max(handlers, 1), maxWindow), since: time.Now()}
	p.roundTrip = func() time.Duration { return cons.roundTrip() + turnaround }
	p.trip = p.roundTrip()
	return p
}

func (p *pace) period() time.Duration { return max(p.trip, paceTime) }

// count records finished deliveries.
func (p *pace) count(finished int) {
	p.finished += finished
	if elapsed := time.Since(p.since); elapsed >= p.period() {
		p.rate = float64(p.finished) / elapsed.Seconds()
		p.finished = 0
		p.since = p.since.Add(elapsed)
		p.trip = p.roundTrip()
	}
}

// slowDown forgets the pace so far, which leaves one delivery for each handler.
func (p *pace) slowDown() {
	p.slow = true
	p.rate = 0
	p.finished = 0
	p.since = time.Now()
}

func (p *pace) window() int {
	rate := p.rate
	reserve := max(defaultWindow, p.handlers)
	if p.slow {
		reserve = min(reserve, p.handlers+int(rate*paceTime.Seconds()))
	} else {
		rate = max(rate, float64(p.finished)/p.period().Seconds())
	}
	return min(reserve+int(2*rate*p.trip.Seconds()), maxWindow)
}

// countFinished resizes the window, unless the client has chosen it. The sender's lock is held.
func (cons *consumer) countFinished(finished int) {
	if cons.pace != nil && finished > 0 {
		cons.pace.count(finished)
		cons.window = cons.pace.window()
	}
}
