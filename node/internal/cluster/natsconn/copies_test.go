package natsconn

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// history returns the content of a stream after each entry of a Raft log that adds and deletes messages.
func history(random *rand.Rand, entries int) (counts []streamCount) {
	var c streamCount
	for i := range entries {
		if c.Messages > 10 && random.IntN(2) == 0 {
			c.Messages--
		} else {
			c.Messages++
			c.Last++
		}
		c.Applied = uint64(i)
		c.Committed = uint64(i)
		counts = append(counts, c)
	}
	return counts
}

// However the three replicas lag, a whole one never seems to lack messages, and a gap shows once writes pause.
func TestCountsShowAGapAndNothingElse(t *testing.T) {
	for seed := range tier.EachSeed(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		counts := history(random, 400)
		gap := seed % 2
		surplus := uint64(random.IntN(2)) // of one other member, which has kept a deleted message
		var check countCheck
		at := [3]int{20, 20, 20}
		for range 200 {
			for i := range at {
				at[i] = min(at[i]+random.IntN(10), len(counts)-1)
			}
			own, first, second := counts[at[0]], counts[at[1]], counts[at[2]]
			own.Messages -= gap
			first.Messages += surplus
			check.observe(own, []streamCount{first, second})
			if gap == 0 && check.repeated {
				t.Fatalf("seed %d: a whole replica lacks %d messages", seed, check.lacking)
			}
		}
		if !check.compared || check.repeated != (gap > 0) {
			t.Fatalf("seed %d, with a gap of %d: %+v", seed, gap, check)
		}
	}
}

// In every state of three members, at most one gives up its copy, and a whole one remains.
func TestOneMemberAtATimeFetchesAgain(t *testing.T) {
	ids := []string{"a", "b", "c"}
	for state := range 1 << 6 {
		all := map[string]copyReport{}
		for i, id := range ids {
			all[id] = copyReport{Current: state>>i&1 == 1, Damaged: state>>(3+i)&1 == 1}
		}
		fetching, damaged, current := 0, 0, 0
		for _, id := range ids {
			others := map[string]copyReport{}
			for other, report := range all {
				if other != id {
					others[other] = report
				}
			}
			if all[id].Damaged {
				damaged++
			}
			if all[id].Current {
				current++
			}
			if all[id].Damaged && mayFetchAgain(id, others) {
				fetching++
			}
		}
		repairable := damaged > 0 && damaged < 3
		if fetching > 1 || fetching == 1 && !repairable || fetching == 0 && repairable && current == 3 {
			t.Errorf("%d members fetch their copy again: %+v", fetching, all)
		}
	}
}

func TestEqualGapsDoNotVouchForEachOther(t *testing.T) {
	for _, journal := range []bool{true, false} {
		gap := map[string]streamCount{"stream": {Messages: 50, Last: 60, journal: journal}}
		whole := map[string]streamCount{"stream": {Messages: 60, Last: 60}}
		checks := countChecks{}
		for range 2 {
			checks.observe(gap, map[string]copyReport{"a": {Streams: gap, Damaged: !journal}, "b": {Streams: whole}})
		}
		if c := checks["stream"]; !c.repeated || c.lacking != 10 {
			t.Errorf("journal %v: %+v", journal, c)
		}
	}
}
