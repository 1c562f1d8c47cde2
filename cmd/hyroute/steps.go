package main

import (
	"cmp"
	"strconv"
)

// A step describes one or more related steps of reTHINK's Routing Address Resolve procedure.
type step struct {
	numbers string
	text    string
}

// stepTexts describes the routing steps (docs/designs.md). Each row covers the steps from first to last.
var stepTexts = []struct {
	first, last uint8
	text        string
}{
	{1, 2, "no local listener: resolve the address"},
	{3, 3, "the sender is registered here"},
	{4, 5, "a back-end address: use the Message Node"},
	{6, 7, "look for a connection to the address"},
	{8, 8, "look for a connection to its runtime"},
	{9, 14, "look up the address in the Domain Registry"},
	{15, 17, "its entry names the runtime"},
	{18, 18, "check whether the policy allows a direct connection"},
	{19, 22, "set up a direct connection"},
	{23, 23, "no direct connection is available: use the Message Node"},
	{24, 24, "direct connections are disabled: use the Message Node"},
	{25, 25, "the direct connection is not ready: use the Message Node"},
}

// alwaysRelayedText is the text for step 25 if the message always goes through the node, not only until a direct
// connection is ready.
const alwaysRelayedText = "signalling or multicast: use the Message Node"

// stepsOf describes the steps that a routing decision took. by is the decision's host.Explanation.By.
func stepsOf(by string, taken []uint8) (steps []step) {
	for _, row := range stepTexts {
		first, last := uint8(0), uint8(0)
		for _, n := range taken {
			if n >= row.first && n <= row.last {
				first = cmp.Or(first, n)
				last = n
			}
		}
		if first == 0 {
			continue
		}
		numbers := strconv.Itoa(int(first))
		if last > first {
			numbers += "-" + strconv.Itoa(int(last))
		}
		text := row.text
		if first == 25 && by == "node" {
			text = alwaysRelayedText
		}
		steps = append(steps, step{numbers, text})
	}
	return steps
}
