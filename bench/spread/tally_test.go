//go:build linux

package main

import "testing"

func TestATallyTellsFaultsApart(t *testing.T) {
	for name, c := range map[string]struct {
		received []int
		want     faults
	}{
		"all in order": {[]int{1, 2, 3}, faults{}},
		"none":         {nil, faults{lost: 3}},
		"a gap":        {[]int{1, 3}, faults{lost: 1}},
		"no end":       {[]int{1, 2}, faults{lost: 1}},
		"one twice":    {[]int{1, 2, 1, 3}, faults{repeated: 1}},
		"one late":     {[]int{1, 3, 2}, faults{reordered: 1}},
		"a stranger":   {[]int{0, 1, 2, 3}, faults{garbled: 1}},
	} {
		var counted tally
		for _, n := range c.received {
			counted.receive(message(n))
		}
		got := counted.result(3)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
