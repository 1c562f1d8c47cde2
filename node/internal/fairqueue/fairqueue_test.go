package fairqueue

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

type item struct{ flow, number, size int }

func TestBusyFlowsGetEqualBytesInOrder(t *testing.T) {
	const flows, largest = 5, 4000
	for seed := range tier.EachSeed(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var q Queue[int, item]
		for flow := range flows {
			limit := 1 + random.IntN(largest)
			for number, total := 0, 0; total < 200_000; number++ {
				size := 1 + random.IntN(limit)
				q.Push(flow, size, item{flow, number, size})
				total += size
			}
		}
		var sent, next [flows]int
		for sent[0] < 150_000 {
			it := q.Pop()
			if it.number != next[it.flow] {
				t.Fatalf("seed %d: got %+v, want number %d", seed, it, next[it.flow])
			}
			next[it.flow]++
			sent[it.flow] += it.size
			if lead := sent[it.flow] - sent[0]; lead > largest {
				t.Fatalf("seed %d: the flows have sent %v", seed, sent)
			}
		}
	}
}

func TestASmallItemPassesOtherFlowsBacklogs(t *testing.T) {
	var q Queue[string, string]
	for range 100 {
		q.Push("bulk", 2000, "bulk")
	}
	q.Pop()
	q.Push("chat", 100, "chat")
	if got := q.Pop(); got != "chat" || q.Len() != 99 {
		t.Errorf("got %q, and %d items are left", got, q.Len())
	}
}

func TestAnUrgentItemWaitsForLittleButItsOwnFlowAndStarvesNoOther(t *testing.T) {
	var q Queue[string, string]
	for range 100 {
		q.Push("first", 2000, "first")
		q.Push("second", 2000, "second")
	}
	for range 40 {
		q.Push("mixed", 2000, "mixed")
	}
	q.Push("mixed", 100, "urgent")
	q.Hurry("mixed")
	for range 100 {
		q.Push("mixed", 2000, "mixed")
	}
	ahead := map[string]int{}
	for it := q.Pop(); it != "urgent"; it = q.Pop() {
		ahead[it]++
	}
	if ahead["mixed"] != 40 || ahead["first"] != 5 || ahead["second"] != 5 {
		t.Errorf("these items went before the urgent one: %v", ahead)
	}
	after := map[string]int{}
	for range 30 {
		after[q.Pop()]++
	}
	if after["mixed"] != 10 {
		t.Errorf("these items went after the urgent one: %v", after)
	}
}
