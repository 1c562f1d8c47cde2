package pacing

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/congestion"
)

// link simulates a sender with an endless backlog of packets, on a link that keeps order and loses nothing.
type link struct {
	Meter
	rate      int
	roundTrip time.Duration
	now       time.Time
	freeAt    time.Time // when the link has moved all that was sent
	echoes    []echo
	longest   time.Duration // the longest wait for the link
	// others, unless it is nil, returns how long other programs' traffic delays a mark that is sent now.
	others func() time.Duration
}

type echo struct {
	id uint64
	at time.Time
}

func newLink(rate int, roundTrip time.Duration) *link {
	l := &link{rate: rate, roundTrip: roundTrip, now: time.Unix(1e9, 0)}
	l.mark()
	l.awaitEcho()
	return l
}

func (l *link) carry(size int) {
	if l.freeAt.Before(l.now) {
		l.freeAt = l.now
	}
	l.freeAt = l.freeAt.Add(time.Duration(size) * time.Second / time.Duration(l.rate))
	l.longest = max(l.longest, l.freeAt.Sub(l.now))
}

func (l *link) mark() {
	l.carry(4)
	at := l.freeAt.Add(l.roundTrip)
	if l.others != nil {
		at = at.Add(l.others())
	}
	l.echoes = append(l.echoes, echo{l.Mark(l.now), at.Round(time.Millisecond)})
}

func (l *link) awaitEcho() {
	next := l.echoes[0]
	l.echoes = l.echoes[1:]
	if next.at.After(l.now) {
		l.now = next.at
	}
	l.Echoed(l.now, next.id)
}

// run sends for a time, and returns the share of the link's capacity that it used.
func (l *link) run(d time.Duration) float64 {
	began, sent := l.now, 0
	for l.now.Sub(began) < d {
		size := l.Progress().PacketSize()
		admitted := !l.Full()
		if admitted {
			l.Sent(l.now, size)
			l.carry(size)
			sent += size
		}
		if l.MarkDue() {
			l.mark()
		} else if !admitted {
			l.awaitEcho()
		}
	}
	return float64(sent) / (float64(l.rate) * l.now.Sub(began).Seconds())
}

func TestLimitFillsTheLinkAndKeepsItsQueueShort(t *testing.T) {
	for _, rate := range []int{8000, 16_000, 50_000, 90_000, 125_000, 200_000, 400_000, 1e6, 5e6} {
		for _, ms := range []time.Duration{0, 20, 100, 300, 600, 1500} {
			for _, lateDelay := range []bool{false, true} {
				t.Run(fmt.Sprint(rate, "B/s,", int(ms), "ms,late:", lateDelay), func(t *testing.T) {
					roundTrip := ms * time.Millisecond
					l := newLink(rate, roundTrip)
					if lateDelay {
						l = newLink(rate, 0)
						l.roundTrip = roundTrip
					}
					l.run(10*time.Second + 40*roundTrip)
					l.longest = 0 // the first flight has drained
					used := l.run(time.Minute)
					if used < 0.85 || used < 0.9 && !lateDelay {
						t.Errorf("%.2f of the link was used, with %+v", used, l.Progress())
					}
					if limit := 1600*time.Millisecond + 2*roundTrip; l.longest > limit {
						t.Errorf("a message waited %v for the link, want at most %v", l.longest, limit)
					}
					if l.now.Sub(l.Progress().MovedAt) > 0 {
						t.Error("the last echo does not count as progress")
					}
				})
			}
		}
	}
}

func TestLimitFollowsALinkThatSlowsDown(t *testing.T) {
	l := newLink(125_000, 50*time.Millisecond)
	l.run(10 * time.Second)
	l.rate = SlowestRate
	l.run(20 * time.Second)
	l.longest = 0
	l.run(time.Minute)
	if l.longest > 1600*time.Millisecond {
		t.Errorf("a message waited %v for the link, with %+v", l.longest, l.Progress())
	}
}

// Other programs' queue comes and goes. Sending less would not shorten it.
func TestLimitHoldsItsShareBesideOtherTraffic(t *testing.T) {
	queues := []time.Duration{700, 0, 600, 1500, 700, 800, 700}
	l := newLink(40_000, 80*time.Millisecond)
	l.others = func() time.Duration {
		return queues[l.now.UnixMilli()/500%int64(len(queues))] * time.Millisecond
	}
	rate := l.run(10*time.Minute) * float64(l.rate)
	if rate < 1.5*SlowestRate {
		t.Errorf("the link moved %.0f bytes a second", rate)
	}
}

// A foreign queue that is short now and then never stands for four rounds again.
func TestAVaryingForeignDelayDoesNotFade(t *testing.T) {
	c := congestion.Controller{Base: 100, Foreign: 1000, Measured: 8000}
	var now uint64
	for i := range 300 {
		sample := congestion.Sample{At: now, Since: now, Bytes: 1500}
		for range []int{7, 16, 14}[i%3] {
			now += 100
			c.Heard(settings, now)
		}
		c.Confirmed(settings, now, sample, 0)
	}
	if c.Foreign < 600 {
		t.Errorf("the delay is forgotten: %+v", c)
	}
}

// While TCP repairs a loss, echoes come late in a row, and that is no queue.
func TestLimitFillsAFastLinkThatRepairsLosses(t *testing.T) {
	repairs := []time.Duration{0, 0, 60, 120, 180}
	l := newLink(20e6, 100*time.Millisecond)
	l.others = func() time.Duration {
		return repairs[l.now.UnixMilli()/70%int64(len(repairs))] * time.Millisecond
	}
	l.run(5 * time.Second)
	if used := l.run(20 * time.Second); used < 0.9 {
		t.Errorf("%.2f of the link was used, with %+v", used, l.Progress())
	}
}

// On the slowest link such a delay is the socket's own other direction, so the limit must not be kept through it.
func TestTheSlowestLinkKeepsNoRoomForOtherTraffic(t *testing.T) {
	l := newLink(SlowestRate, 80*time.Millisecond)
	l.others = func() time.Duration { return 1500 * time.Millisecond }
	l.run(20 * time.Second)
	l.others = nil
	l.run(5 * time.Second)
	l.longest = 0
	l.run(4 * time.Second)
	if l.longest > 2*time.Second+2*l.roundTrip {
		t.Errorf("a message waited %v for the link, with %+v", l.longest, l.Progress())
	}
}

func TestLightTrafficNeedsNoMarksAndIsNoBacklog(t *testing.T) {
	l := newLink(1e6, 40*time.Millisecond)
	for range 1000 {
		l.now = l.now.Add(100 * time.Millisecond)
		if l.Full() {
			t.Fatal("a message was held")
		}
		l.Sent(l.now, 500)
		if l.MarkDue() {
			t.Fatal("a mark is due")
		}
	}
	if !l.Progress().MovedAt.IsZero() {
		t.Error("the link seems to have moved a backlog")
	}
}

func TestAPauseAndAStallKeepTheLimit(t *testing.T) {
	l := newLink(1e7, 20*time.Millisecond)
	drain := func() int {
		for len(l.echoes) > 0 {
			l.awaitEcho()
		}
		return l.Progress().Limit
	}
	l.run(10 * time.Second)
	grown := drain()
	l.now = l.now.Add(time.Hour)
	for range 10 {
		l.Sent(l.now, 20_000)
		l.carry(20_000)
		l.mark()
	}
	l.now = l.now.Add(5 * time.Second)
	if now := drain(); grown < 500_000 || now < grown {
		t.Errorf("the limit was %d, and is %d", grown, now)
	}
}

func TestAReceiverThatEchoesNothingIsNotLimited(t *testing.T) {
	m, now := Meter{}, time.Now()
	m.Mark(now)
	m.Sent(now, 1<<20)
	if m.Full() || m.MarkDue() || m.Echoed(now, 2) {
		t.Error("the meter limits, marks, or takes the echo of a mark that was never sent")
	}
}
