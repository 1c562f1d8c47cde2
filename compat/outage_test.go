package compat

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// TestOutage takes a released and a current subscriber offline.
func TestOutage(t *testing.T) {
	release, current := startWithRelease(t)
	seconds := "8"
	if tier.IsLong() {
		seconds = "120"
	}
	run(t, current.Root, "node", "compat/outage.mjs", current.StartNode(t).URL(), seconds, release.Root, current.Root)
}
