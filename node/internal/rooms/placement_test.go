package rooms

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func TestBalanceIsEvenAndMovesLittle(t *testing.T) {
	for seed := range tier.EachSeed(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes, skip := 1+random.IntN(80), partitionSet(random.Uint64()&random.Uint64())
		var present [Partitions]int
		for p := range present {
			present[p] = random.IntN(1+random.IntN(nodes+1)) - 1
		}
		share, before, after, kept := (Partitions+nodes-1)/nodes, map[int]int{}, map[int]int{}, map[int]int{}
		next := balance(present, skip, nodes)
		for p, node := range next {
			if (node < 0) != skip.has(p) {
				t.Fatalf("seed %d: partition %d is at %d", seed, p, node)
			} else if node >= 0 {
				before[present[p]]++
				if after[node]++; node == present[p] {
					kept[node]++
				}
			}
		}
		for node := range nodes {
			if after[node] > share || kept[node] != min(before[node], share) {
				t.Fatalf("seed %d: node %d had %d, keeps %d and gets %d", seed, node, before[node], kept[node], after[node])
			}
		}
		if balance(next, skip, nodes) != next {
			t.Fatalf("seed %d: a balanced table changes", seed)
		}
	}
}

// Nodes of different versions must agree on this.
func TestPartitionOfIsFixed(t *testing.T) {
	if got := partitionOf("abc"); got != 0xba%64 {
		t.Errorf("got %d", got)
	}
}
