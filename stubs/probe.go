package stubs

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A probeReason says how strong the evidence against a socket is.
type probeReason uint8

const (
	idleSilence probeReason = iota
	lateAnswer
	urgent // the network has probably changed, or a heartbeat is missing
)

// A probe asks the node for a sign of life, and opens a spare socket if none comes. Its times are the watchdog's.
type probe struct {
	watchdog *watchdog
	reason   probeReason
	began    time.Duration
	wait     time.Duration // for the answer, if the spare works

	dialAt   time.Duration
	dialling bool
	dials    sync.WaitGroup
	refused  atomic.Bool // a dial has failed before its timeout
	opened   chan spareSocket
	spare    *Socket
	spareDue time.Duration // the earliest time for a verdict with a spare

	lastChanceEnd time.Duration // 0 until the verdict is due
	paused        bool          // this process has been paused, so the answer's delay says nothing of the link
}

type spareSocket struct {
	*Socket
	took time.Duration
}

func newProbe(d *watchdog, reason probeReason) *probe {
	p := &probe{watchdog: d, reason: reason, began: d.now(), wait: d.probeWait(reason)}
	p.opened = make(chan spareSocket, 1)
	pause := p.sparePause()
	if reason == idleSilence { // a node that pauses would otherwise get a spare from each of its clients
		pause = max(pause, idleSpareAfter+d.spread-spareTrips*d.roundTrip())
	}
	p.dialAt = p.began + pause
	return p
}

func (p *probe) sparePause() time.Duration { return max(p.wait/3, p.watchdog.usualDelay()) }

// run sends the probe and waits for any data from the node. If the socket is dead, run also returns the spare socket,
// if it could open one.
func (p *probe) run(ctx context.Context) (spare *Socket, dead bool) {
	d := p.watchdog
	d.acks.Store(0)
	drain(d.answers)
	d.probe()

	ctx, cancel := context.WithCancel(ctx)
	dead = p.awaitVerdict(ctx)
	cancel()
	p.dials.Wait()
	if len(p.opened) > 0 {
		late := <-p.opened
		p.spare = late.Socket
	}
	if p.spare != nil && !dead {
		p.spare.Close()
		p.spare = nil
	}
	return p.spare, dead
}

func (p *probe) awaitVerdict(ctx context.Context) (dead bool) {
	d := p.watchdog
	for {
		p.dialIfDue(ctx)
		tick := min(p.due(), d.now()+answerLate)
		if !p.dialling {
			tick = min(tick, p.dialAt)
		}
		select {
		case <-d.answers:
			p.answered(tick)
			return false
		case s := <-p.opened:
			// Allow the response as much additional time as the spare's handshake took.
			p.spare = s.Socket
			p.spareDue = d.now() + s.took
			p.lastChanceEnd = 0
		case <-d.alarms:
			d.recheck = true
			p.reason = urgent
			p.wait = min(p.wait, d.now()-p.began+d.probeWait(urgent))
			p.dialAt = min(p.dialAt, d.now()+p.sparePause())
		case <-time.After(tick - d.now()):
			p.paused = p.paused || d.now() > tick+redialPause
			busy := p.lastChanceEnd != 0 && p.processIsBusy()
			switch {
			case d.readingFrom.Load() == notReading:
				return false
			case d.now() < p.due():
			// In a busy process, the reader or this goroutine may be running late.
			case p.lastChanceEnd == 0, busy, d.unread(), len(d.answers) > 0:
				p.lastChanceEnd = d.now() + lastChance
			default:
				if d.silentSince() < shortLife { // every new socket on this network may stall for this long
					d.learn(max(redialPause, 2*d.recentDelay()))
				}
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}

// processIsBusy lets the goroutines run that are ready, and reports whether that took long. Timers overtake those
// goroutines, among which may be the probe's writer and its answer's reader. It excuses at most giveUpOnHang.
func (p *probe) processIsBusy() bool {
	before := p.watchdog.now()
	runtime.Gosched()
	after := p.watchdog.now()
	return after-before > redialPause && after < p.began+giveUpOnHang
}

// due returns the time of the verdict.
func (p *probe) due() time.Duration {
	switch {
	case p.lastChanceEnd != 0:
		return p.lastChanceEnd
	case p.spare != nil:
		return max(p.began+p.wait, p.spareDue)
	case p.reason == urgent, p.watchdog.heartbeats, p.refused.Load():
		return p.began + max(p.wait, giveUpAfter)
	}
	return p.began + giveUpOnHang
}

// answered handles data from the node. tick is when this goroutine should have run at the latest.
func (p *probe) answered(tick time.Duration) {
	d := p.watchdog
	if !p.paused && d.now() < tick+redialPause {
		d.learn(d.now() - p.began)
	}
	d.recheck = d.recheck || len(d.alarms) > 0
	drain(d.alarms)
}

// dialIfDue starts to open the spare. A send during the long pause after idle silence gets its usual timing.
func (p *probe) dialIfDue(ctx context.Context) {
	d := p.watchdog
	if sentAt := time.Duration(d.sentAt.Load()); sentAt != 0 {
		p.dialAt = min(p.dialAt, max(p.began, sentAt+answerLate)+p.sparePause())
	}
	if p.dialling || d.now() < p.dialAt {
		return
	}
	p.dialling = true
	limit := max(firstDialLimit, 2*p.sparePause())
	p.dials.Go(func() { p.openSpare(ctx, limit) })
}

// openSpare dials until it succeeds or ctx ends. The timeout starts short, because a dial that began before the new
// network was up would hang.
func (p *probe) openSpare(ctx context.Context, limit time.Duration) {
	for pause := time.Duration(0); ; pause = redialPause {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		busy := p.processIsBusy()
		if busy || p.watchdog.unread() || ctx.Err() != nil {
			continue // the delay is probably in this process
		}
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit)
		s, err := p.watchdog.dial(attempt)
		cancel()
		switch took := time.Since(began); {
		case err == nil:
			p.opened <- spareSocket{s, took}
			return
		case took < min(limit, attemptTime):
			p.refused.Store(true)
		default:
			limit += limit/2 + rand.N(limit) // with jitter, so that the clients of a slow node spread out
		}
	}
}
