//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

// failoverRate is in messages a second, each way. A gap is measured to within the time between two.
const failoverRate = 200

// failoverRun measures, at one round-trip time, what a healthy link sends twice and what a cut of UDP costs.
type failoverRun struct {
	*stage
	roundTrip time.Duration
	cuts      []int // for each cut, how many messages went each way before its stream
}

// measureFailover runs on a stage whose ends are connected.
func (st *stage) measureFailover(ctx context.Context) error {
	cuts := 10
	if st.settings.short {
		cuts = 3
	}
	for _, roundTrip := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
		// The node is next to a, so both paths have this round trip.
		restore, err := st.network.Ends()[1].DelayAll(roundTrip / 2)
		if err != nil {
			return err
		}
		st.note("the round trip is %v", roundTrip)
		r := &failoverRun{stage: st, roundTrip: roundTrip}
		if err := errors.Join(r.run(ctx, cuts), restore()); err != nil {
			return fmt.Errorf("at a round trip of %v: %w", roundTrip, err)
		}
	}
	return nil
}

func (r *failoverRun) run(ctx context.Context, cuts int) error {
	if err := r.untilDirectAlone(ctx); err != nil {
		return err
	}
	percent, err := r.sentTwice(ctx)
	if err != nil {
		return err
	}
	r.seen[r.named("sentTwicePercent")] = percent
	r.checks = append(r.checks, func([]history.Record) error {
		if percent >= 1 {
			return fmt.Errorf("a healthy link with a round trip of %v sent %.2f %% twice", r.roundTrip, percent)
		}
		return nil
	})
	for range cuts {
		if err := errors.Join(r.cut(ctx), r.network.PassUDP()); err != nil {
			return err
		}
		if err := r.untilDirectAlone(ctx); err != nil {
			return err
		}
	}
	r.checks = append(r.checks, r.judgeGaps)
	return nil
}

// sentTwice is the percentage over 20 s of healthy traffic. All messages have the same size and fit one chunk. A short
// run stops as soon as it is below 1 %; one pause of a busy machine is more than that in five seconds.
func (r *failoverRun) sentTwice(ctx context.Context) (percent float64, err error) {
	const count = 5 * failoverRate
	var all uint64
	for part := 1; part <= 4; part++ {
		twice, err := r.exchange(ctx, count, nil)
		if err != nil {
			return 0, err
		}
		all += twice
		if percent = round(100 * float64(all) / float64(2*count*part)); r.settings.short && percent < 1 {
			break
		}
	}
	return percent, nil
}

func (r *failoverRun) named(figure string) string {
	return fmt.Sprintf("%sAt%d", figure, r.roundTrip.Milliseconds())
}

// exchange sends so many messages each way, and returns how many chunks were sent again meanwhile. atAThird may be nil.
func (r *failoverRun) exchange(ctx context.Context, count int, atAThird func() error) (twice uint64, err error) {
	before := r.again().Sent
	r.a.news.forget(eventPosted)
	p := plan{Count: count, Rate: failoverRate}
	err = r.streams(ctx, p, patience, func(_ context.Context, passed func(float64) error) error {
		if atAThird == nil {
			return nil
		}
		if err := passed(1.0 / 3); err != nil {
			return err
		}
		return atAThird()
	})
	r.first += count
	return r.again().Sent - before, err
}

// untilDirectAlone sends until half a second of traffic went by the direct path and no other.
func (r *failoverRun) untilDirectAlone(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	direct := func() bool { return r.a.prefers("direct") && r.b.prefers("direct") }
	for {
		was := direct()
		twice, err := r.exchange(ctx, failoverRate/2, nil)
		if err != nil {
			return fmt.Errorf("until the direct path is used alone: %w", err)
		}
		if was && direct() && twice == 0 {
			return nil
		}
	}
}

// cut drops UDP from a third of a one-second stream on. All of the stream must arrive before UDP passes again.
func (r *failoverRun) cut(ctx context.Context) error {
	r.cuts = append(r.cuts, r.first)
	_, err := r.exchange(ctx, failoverRate, r.network.DropUDP)
	return err
}

// judgeGaps takes the longer gap of the two directions for each cut.
func (r *failoverRun) judgeGaps(records []history.Record) error {
	deliveries := map[string][]history.Record{}
	for _, x := range records {
		if x.Kind == history.Delivered {
			deliveries[x.End] = append(deliveries[x.End], x)
		}
	}
	var gaps []int64
	for _, first := range r.cuts {
		var longest time.Duration
		for _, s := range r.sides() {
			all := deliveries[s.address]
			if len(all) < first+failoverRate {
				return fmt.Errorf("%s got only %d messages", s.name, len(all))
			}
			stream := all[first : first+failoverRate]
			direct := slices.ContainsFunc(stream, func(x history.Record) bool { return x.Path == "direct" })
			if !direct || stream[len(stream)-1].Path != "relay" {
				return fmt.Errorf("the messages to %s from %d on did not move from the direct path to the relay", s.name, first)
			}
			gap, _ := longestGap(stream, s.address, nil)
			longest = max(longest, gap)
		}
		gaps = append(gaps, longest.Milliseconds())
	}
	slices.Sort(gaps)
	median := (gaps[(len(gaps)-1)/2] + gaps[len(gaps)/2]) / 2
	r.seen[r.named("gapsMs")], r.seen[r.named("medianGapMs")] = gaps, median
	if limit := max(150, 4*r.roundTrip.Milliseconds()); median > limit {
		return fmt.Errorf("at a round trip of %v the median gap is %d ms: at most %d was wanted", r.roundTrip, median, limit)
	}
	return nil
}
