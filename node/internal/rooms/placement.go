package rooms

import "slices"

// balance assigns each partition to a node, given as an index below nodes. present has the current assignment, with -1
// for none. No node gets more than its share, and as few partitions as possible move. Partitions in skip get -1.
func balance(present [Partitions]int, skip partitionSet, nodes int) (next [Partitions]int) {
	share := (Partitions + nodes - 1) / nodes
	load := make([]int, nodes)
	for p, node := range present {
		next[p] = -1
		if node >= 0 && !skip.has(p) && load[node] < share {
			next[p] = node
			load[node]++
		}
	}
	for p := range next {
		if next[p] < 0 && !skip.has(p) {
			next[p] = slices.Index(load, slices.Min(load))
			load[next[p]]++
		}
	}
	return next
}
