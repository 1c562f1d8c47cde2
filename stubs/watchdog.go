package stubs

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// The timing of docs/internals/protocol.md, Dead sockets. web/src/transport/watchdog.ts has the same values.
const (
	idleProbe       = 12 * time.Second       // longer than the node's ping interval, which makes it unnecessary
	answerLate      = 500 * time.Millisecond // silence after a send, until the probe
	probeWait       = 1250 * time.Millisecond
	urgentProbeWait = 600 * time.Millisecond // when something else already suggests that the network changed
	maxProbeWait    = 30 * time.Second
	giveUpAfter     = 10 * time.Second // even though no other socket can be opened
	firstDialLimit  = time.Second      // doubles
	redialPause     = 250 * time.Millisecond
	lastChance      = 50 * time.Millisecond // lets a process that was paused read what has arrived
	delayHalfLife   = 2 * time.Minute
	shortLife       = time.Second
	acksPerProbe    = 16
	slowestRate     = 24_000 // bytes per second at which a large message is still waited for
)

// SilenceError is the Err of a Changed whose socket died without closing.
type SilenceError struct {
	URL   string
	Since time.Time // when the node was last heard
	For   time.Duration
}

func (e *SilenceError) Error() string {
	return fmt.Sprintf("stubs: the node at %s sent nothing for %s and did not answer a probe",
		e.URL, e.For.Round(100*time.Millisecond))
}

// A watchdog tells a dead socket from a slow one. When there is a reason for doubt it probes the node, and opens a
// spare socket beside the old one. The old one is dead if the spare works while the probe stays unanswered.
type watchdog struct {
	probe  func()
	dial   func(context.Context) (*Socket, error)
	unread func() bool   // the system has bytes from the node that the reader has not taken yet
	idle   time.Duration // silence after which the node is probed without any other reason
	// heartbeats is set if the node sends them, so that silence itself is evidence.
	heartbeats bool

	// Times are durations since start, which the hot path can store atomically.
	start       time.Time
	readingFrom atomic.Int64 // notReading while the reader is busy: the node is not to blame for that
	sentAt      atomic.Int64 // of the first send since the node was last heard, or 0
	busyUntil   atomic.Int64 // large messages may occupy a slow link until then
	acks        atomic.Int64 // sent since the last probe
	dozing      atomic.Bool  // run waits for the idle time, and must be woken by a send

	sends, alarms, answers chan struct{}

	// Only run uses these, once it has begun.
	delay        time.Duration // the slowest recent answer to a probe
	delayAt      time.Duration
	patientUntil time.Duration // an answer is not yet late
}

const notReading = math.MaxInt64

// newWatchdog starts from the delay that the previous socket's watchdog learned.
func newWatchdog(s *Socket, delay time.Duration) *watchdog {
	d := &watchdog{idle: idleProbe, start: time.Now().Add(-1), delay: delay}
	d.unread = func() bool { return nonblocking.Pending(s.wire.Conn) }
	d.sends, d.alarms, d.answers = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	if s.silence > 0 {
		d.idle, d.heartbeats = min(idleProbe, max(s.silence-urgentProbeWait, s.silence*3/4)), true
	}
	s.wire.watchdog.Store(d)
	return d
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func drain(c chan struct{}) {
	select {
	case <-c:
	default:
	}
}

func (d *watchdog) now() time.Duration { return time.Since(d.start) }

func (d *watchdog) reading() { d.readingFrom.Store(int64(d.now())) }

func (d *watchdog) heard() {
	d.readingFrom.Store(notReading)
	d.sentAt.Store(0)
	signal(d.answers)
}

func (d *watchdog) silentSince() time.Duration {
	return min(time.Duration(d.readingFrom.Load()), d.now())
}

// sentFrame notes a session frame. Acknowledgements get no answer, so only a run of them is worth a probe.
func (d *watchdog) sentFrame(size int, payload bool) {
	if transferTime(size) > answerLate {
		d.busyUntil.Store(max(d.busyUntil.Load(), int64(d.now()+transferTime(size))))
	}
	if payload || d.acks.Add(1) >= acksPerProbe {
		d.expectAnswer()
	}
}

// sentText notes a JSON message. Nothing acknowledges those, so all of them may still be ahead of a probe.
func (d *watchdog) sentText(size int) {
	now := d.now()
	from := max(now, time.Duration(d.busyUntil.Load()))
	d.busyUntil.Store(int64(min(from+transferTime(size), now+maxProbeWait)))
	d.expectAnswer()
}

func transferTime(size int) time.Duration { return time.Duration(size) * time.Second / slowestRate }

func (d *watchdog) expectAnswer() {
	if d.sentAt.Load() == 0 {
		d.sentAt.Store(int64(d.now()))
		if d.dozing.Load() {
			signal(d.sends)
		}
	}
}

// suspect has the node probed at once.
func (d *watchdog) suspect() { signal(d.alarms) }

// reopenRefused notes how long a node that has restarted took to answer. If it is that busy with returning clients,
// their probes and spare sockets would only add to its work. It must be called before run.
func (d *watchdog) reopenRefused(after time.Duration) {
	d.patientUntil = d.now() + min(2*after, giveUpAfter)
}

// run returns when ctx ends or the socket is dead. spare, if there is one, has had its handshake.
func (d *watchdog) run(ctx context.Context) (spare *Socket, dead bool) {
	for !dead && ctx.Err() == nil {
		if urgent := d.awaitReason(ctx); ctx.Err() == nil {
			spare, dead = d.examine(ctx, urgent)
		}
	}
	return spare, dead
}

func (d *watchdog) awaitReason(ctx context.Context) (urgent bool) {
	for recentSend := false; ; {
		d.dozing.Store(!recentSend)
		since, sentAt := d.silentSince(), time.Duration(d.sentAt.Load())
		wait := since + d.idle - d.now()
		if wait <= 0 {
			return d.heartbeats
		}
		if sentAt != 0 {
			wait = min(wait, max(since, sentAt, d.patientUntil)+answerLate-d.now())
		} else if recentSend { // waking for each of many sends would cost more than this timer
			wait = min(wait, answerLate)
		}
		if wait <= 0 {
			return false
		}
		sends := d.sends
		if recentSend || sentAt != 0 {
			sends = nil
			d.dozing.Store(false)
		}
		select {
		case <-time.After(wait):
			recentSend = false
		case <-sends:
			recentSend = true
		case <-d.alarms:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// examine probes the node, and waits for any byte from it.
func (d *watchdog) examine(ctx context.Context, urgent bool) (spare *Socket, dead bool) {
	d.acks.Store(0)
	drain(d.answers)
	began, busyUntil := d.now(), time.Duration(d.busyUntil.Load())
	d.probe()
	wait := d.probeWait(urgent)

	ctx, cancel := context.WithCancel(ctx)
	spares := make(chan spareSocket, 1)
	go d.openSpare(ctx, wait/3, spares)
	defer func() {
		cancel()
		for unused := range spares {
			unused.Close()
		}
		if spare != nil && !dead {
			spare.Close()
			spare = nil
		}
	}()

	due, final, paused := max(began+max(wait, giveUpAfter), busyUntil), false, false
	var spareDue time.Duration
	for opened := spares; ; {
		tick := min(due, d.now()+answerLate)
		select {
		case <-d.answers:
			// Text that was sent before the probe has probably arrived too.
			d.busyUntil.Add(-int64(max(0, busyUntil-d.now())))
			if !paused && d.now() < tick+redialPause {
				d.learn(d.now() - began)
			}
			drain(d.alarms)
			return spare, false
		case s := <-opened:
			// A network that took so long for the handshake may take as long again for the answer.
			spare, opened, spareDue = s.Socket, nil, max(busyUntil, d.now()+s.took)
			due, final = max(began+wait, spareDue), false
		case <-d.alarms:
			if wait = min(wait, d.now()-began+d.probeWait(true)); spare != nil && !final {
				due = max(began+wait, spareDue)
			}
		case <-time.After(tick - d.now()):
			paused = paused || d.now() > tick+redialPause
			switch {
			case d.readingFrom.Load() == notReading:
				return spare, false
			case d.now() < due:
			case !final, d.unread(), len(d.answers) > 0: // in a busy process, the reader or this goroutine may be late
				due, final = d.now()+lastChance, true
			default:
				if d.silentSince() < shortLife { // perhaps every socket on this network stalls for so long
					d.learn(max(redialPause, 2*d.recentDelay()))
				}
				return spare, true
			}
		case <-ctx.Done():
			return spare, false
		}
	}
}

func (d *watchdog) probeWait(urgent bool) time.Duration {
	wait := probeWait
	if urgent {
		wait = urgentProbeWait
	}
	return min(wait+2*d.recentDelay(), maxProbeWait)
}

func (d *watchdog) recentDelay() time.Duration {
	return time.Duration(float64(d.delay) * math.Exp2(-float64(d.now()-d.delayAt)/float64(delayHalfLife)))
}

func (d *watchdog) learn(delay time.Duration) {
	d.delay, d.delayAt = max(delay, d.recentDelay()), d.now()
}

type spareSocket struct {
	*Socket
	took time.Duration
}

// openSpare sends at most one socket, and closes the channel. Attempts are short at first, because one that began
// before the new network was up never ends by itself.
func (d *watchdog) openSpare(ctx context.Context, pause time.Duration, spares chan<- spareSocket) {
	defer close(spares)
	for limit := max(firstDialLimit, 2*pause); ; pause = redialPause {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit)
		s, err := d.dial(attempt)
		cancel()
		if err == nil {
			spares <- spareSocket{s, time.Since(began)}
			return
		}
		if time.Since(began) >= limit {
			limit *= 2
		}
	}
}
