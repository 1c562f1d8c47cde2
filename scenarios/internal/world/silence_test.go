package world

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

// Once a host has replaced a socket that died in silence, traffic resumes within a few round trips, although the node
// tells nobody and the retransmission timeouts have backed off.
func TestTrafficResumesAfterASilentSocket(t *testing.T) {
	ends := []string{"hyperty://d.example/a", "hyperty://d.example/b"}
	const death = 6000
	for name, senders := range map[string][]int{"sender": {0}, "receiver": {1}, "both": {0, 1}} {
		for _, direct := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s direct=%v", name, direct), func(t *testing.T) {
				worst := uint64(0)
				for seed, noticed := range []uint64{300, 900, 1100, 1500, 1900, 3200, 7300, 15_100} {
					p := &Plan{Seed: uint64(seed), Until: 30_000}
					for _, end := range ends {
						p.Bodies = append(p.Bodies, BodyPlan{Domain: "d.example", Direct: direct, Endpoints: []string{end}})
					}
					for _, i := range senders {
						p.Actions = append(p.Actions, Action{
							At: 1000, Do: Post, Who: i, From: ends[i], To: ends[1-i], Count: 500, Every: 50, Size: 100,
						})
					}
					p.Actions = append(p.Actions, Action{At: death, Do: Silence, Mode: 1, For: noticed})
					r := Run(p, Linked(), nil)
					if r.Failure != nil {
						t.Fatal(r.Failure)
					}
					// Each hop takes up to 65 ms here. Reconnecting takes two; a PING, its answer and the chunks take six.
					limit := max(noticed, 1000) + 800 // a loss between two PINGs waits for the first timeout
					if noticed > 3000 {
						limit += 500 // PINGs are further apart by then
					}
					for _, i := range senders {
						gap, count := longestGap(r.Records, ends[1-i], 500)
						if count != 500 || gap < noticed || gap > limit {
							t.Errorf("noticed after %d ms: %d messages arrived, with a gap of %d ms", noticed, count, gap)
						}
						worst = max(worst, gap-noticed)
					}
				}
				t.Logf("at most %d ms after the host noticed", worst)
			})
		}
	}
}

// longestGap looks at the first deliveries to an address, and counts them.
func longestGap(records []history.Record, to string, most int) (gap uint64, count int) {
	last := uint64(0)
	for _, r := range records {
		if r.Kind != history.Delivered || r.To != to || count == most {
			continue
		}
		if count > 0 {
			gap = max(gap, r.At-last)
		}
		last = r.At
		count++
	}
	return gap, count
}
