package compat

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// TestOutage takes a subscriber of each release offline.
func TestOutage(t *testing.T) {
	start(t)
	seconds := "8"
	if tier.IsLong() {
		seconds = "120"
	}
	current := testbed.Current()
	args := []string{"compat/outage.mjs", current.StartNode(t).URL(), seconds}
	for _, release := range releases {
		args = append(args, release.Root)
	}
	run(t, current.Root, "node", append(args, current.Root)...)
}
