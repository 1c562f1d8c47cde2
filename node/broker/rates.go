package broker

import (
	"sync/atomic"
	"time"
)

// ratePeriods is how many periods a rate covers, including the current one.
const ratePeriods = 3

// A rateWindow is the time that rates cover. It is replaced, never modified.
type rateWindow struct {
	period uint32                 // the number of the current period
	began  [ratePeriods]time.Time // when each period began, oldest first
}

// A rateClock numbers the periods for all queues, so that a message needs no time and an idle queue no timer.
type rateClock struct{ window atomic.Pointer[rateWindow] }

func (c *rateClock) start() {
	w := &rateWindow{}
	for i := range w.began {
		w.began[i] = time.Now()
	}
	c.window.Store(w)
}

// AdvanceRates begins a new period of the queues' rates. Calls must not overlap.
func (b *Memory) AdvanceRates() {
	clock := &b.resources().rates
	last := clock.window.Load()
	next := &rateWindow{period: last.period + 1}
	copy(next.began[:], last.began[1:])
	next.began[ratePeriods-1] = time.Now()
	clock.window.Store(next)
}

// A traffic counts the messages that have entered and left a queue in recent periods. The queue's lock guards it.
type traffic struct {
	period uint32
	counts [ratePeriods]trafficCount // newest first
}

type trafficCount struct{ in, out uint32 }

// current returns the counts of the window's current period.
func (t *traffic) current(w *rateWindow) *trafficCount {
	if t.period != w.period {
		passed := min(w.period-t.period, ratePeriods)
		copy(t.counts[passed:], t.counts[:])
		clear(t.counts[:passed])
		t.period = w.period
	}
	return &t.counts[0]
}

// perSecond returns the rates within a window.
func (t *traffic) perSecond(w *rateWindow, now time.Time) (in, out float64) {
	t.current(w)
	for _, count := range t.counts {
		in += float64(count.in)
		out += float64(count.out)
	}
	seconds := max(now.Sub(w.began[0]), time.Second).Seconds()
	return in / seconds, out / seconds
}
