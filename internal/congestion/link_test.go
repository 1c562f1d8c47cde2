package congestion

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A link is a bottleneck with an endless buffer, and a sender that always has more to send.
type link struct {
	rate      int    // bytes per ms
	roundTrip uint64 // ms

	controller Controller
	now        uint64
	busyUntil  uint64 // µs
	since      uint64 // when the oldest bytes in flight were sent
	inFlight   int
	frames     []linkFrame
}

type linkFrame struct {
	sample      Sample
	size        int
	confirmedAt uint64
}

// fill sends frames of an eighth of the limit, as the paths of sessions do, until the limit is reached.
func (l *link) fill() {
	limit := l.controller.Limit(&Default)
	size := min(max(limit/8, Default.Least), 60<<10)
	for l.inFlight < limit {
		l.inFlight += size
		l.busyUntil = max(l.busyUntil, 1000*l.now) + uint64(1000*size/l.rate)
		sample := Sample{At: l.now, Since: l.since, Bytes: l.inFlight}
		l.frames = append(l.frames, linkFrame{sample, size, l.busyUntil/1000 + l.roundTrip})
	}
}

// run sends for so many ms, and returns the rate and the mean time until a frame was confirmed.
func (l *link) run(length uint64) (rate int, delay uint64) {
	var bytes uint64
	var frames uint64
	began := l.now
	for l.now < began+length {
		l.fill()
		f := l.frames[0]
		l.frames = l.frames[1:]
		l.now = f.confirmedAt
		l.since = f.sample.At
		l.inFlight -= f.size
		l.controller.Confirmed(&Default, l.now, f.sample, 0)
		bytes += uint64(f.size)
		frames++
		delay += l.now - f.sample.At
	}
	return int(bytes / (l.now - began)), delay / frames
}

func TestASenderFillsAnyLinkAndKeepsItsQueueShort(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		draw := rand.New(rand.NewPCG(seed, 0))
		l := link{rate: SlowestRate << draw.IntN(11), roundTrip: 1 + draw.Uint64N(400), now: start, since: start}
		l.controller.Timed(l.roundTrip)
		for range 3 {
			l.run(2 * Default.Memory)
			rate, delay := l.run(Default.Memory)
			possible := min(l.rate, MaxLimit/int(l.roundTrip))
			longest := l.roundTrip + 3*l.controller.Queue(&Default) // a part of the queue may count as foreign
			if rate < possible*8/10 || delay > longest {
				t.Errorf("seed %d: a link of %d bytes/ms and %d ms moves %d bytes/ms in %d ms, want at most %d ms",
					seed, l.rate, l.roundTrip, rate, delay, longest)
			}
			l.rate = max(l.rate<<draw.IntN(5)/4, SlowestRate)
		}
	}
}

func TestAnySamplesKeepTheStateWithinItsBounds(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		draw := rand.New(rand.NewPCG(seed, 1))
		anyUpTo := func(bits int) uint64 { return draw.Uint64N(1 << draw.IntN(bits+1)) }
		var c Controller
		now := uint64(1 << 20)
		for step := range 500 {
			now += anyUpTo(15)
			sample := Sample{At: now - anyUpTo(15), Bytes: int(anyUpTo(25))}
			sample.Since = sample.At - anyUpTo(12)
			before := c
			c.Confirmed(&Default, now, sample, c.TCPDelay(&Default, now, sample))
			limit := c.Limit(&Default)
			justified := max(before.Limit(&Default), maxGrowth*sample.Bytes)
			limitFits := limit >= Default.Least && limit <= min(justified, MaxLimit)
			baseFits := c.Base > 0 && c.Base <= LongestRoundTrip && (step == 0 || c.Base <= before.Base)
			if !limitFits || !baseFits || c.Foreign > maxForeign {
				t.Fatalf("seed %d: %+v at %d turns %+v into %+v", seed, sample, now, before, c)
			}
		}
	}
}
