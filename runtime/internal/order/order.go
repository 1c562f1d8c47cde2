package order

// Sort sorts n elements with heapsort, which needs no recursion and is O(n log n) in the worst case. The sort is not
// stable, so less should define a total order.
func Sort(n int, less func(i, j int) bool, swap func(i, j int)) {
	sorted := 1
	for sorted < n && less(sorted-1, sorted) {
		sorted++
	}
	if sorted >= n {
		return // as the peers of a fan-out usually are
	}
	sink := func(root, end int) {
		for {
			child := 2*root + 1
			if child >= end {
				return
			}
			if child+1 < end && less(child, child+1) {
				child++
			}
			if !less(root, child) {
				return
			}
			swap(root, child)
			root = child
		}
	}
	for i := n/2 - 1; i >= 0; i-- {
		sink(i, n)
	}
	for end := n - 1; end > 0; end-- {
		swap(0, end)
		sink(0, end)
	}
}

// Search is equivalent to sort.Search. Package sort would add reflection to the WebAssembly module.
func Search(n int, reached func(int) bool) int {
	low := 0
	for low < n {
		if middle := (low + n) / 2; reached(middle) {
			n = middle
		} else {
			low = middle + 1
		}
	}
	return low
}
