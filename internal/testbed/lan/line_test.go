//go:build linux

package lan

import (
	"math/rand/v2"
	"testing"
	"time"
)

// However packets arrive, a line keeps their order, its rate and its buffer, and is never idle while some wait.
func TestLineKeepsItsRateAndBuffer(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		line := Line{Delay: 40 * time.Millisecond, Rate: 100_000 + random.IntN(900_000), Buffer: time.Second}
		sendTime := func(bytes int64) time.Duration {
			return time.Duration(8*bytes) * time.Second / time.Duration(line.Rate)
		}
		var q queue
		begun := time.Unix(1, 0)
		now, last := begun, begun
		for range 10_000 { // about 6 Mbit/s
			due, ok := q.admit(line, now, 60+random.IntN(1440))
			if ok {
				if took := due.Sub(now); due.Before(last) || took < line.Delay || took > line.Delay+line.Buffer+sendTime(1500) {
					t.Fatalf("seed %d: a packet took %v, and came %v after the one before", seed, took, due.Sub(last))
				}
				last = due
			}
			now = now.Add(time.Duration(random.IntN(400)+800) * time.Microsecond)
		}
		busy, needed := last.Sub(begun)-line.Delay, sendTime(q.usage().Bytes)
		if (busy-needed).Abs() > 10*time.Millisecond || q.usage().LongestWait < line.Buffer*9/10 {
			t.Errorf("seed %d: %+v took %v instead of %v", seed, q.usage(), busy, needed)
		}
	}
}

func TestLineLosesItsShare(t *testing.T) {
	var q queue
	lost := 0
	for range 100_000 {
		if _, ok := q.admit(Line{Loss: 0.02}, time.Unix(1, 0), 100); !ok {
			lost++
		}
	}
	if lost < 1600 || lost > 2400 { // nine standard deviations
		t.Errorf("%d of 100,000 packets were lost", lost)
	}
}
