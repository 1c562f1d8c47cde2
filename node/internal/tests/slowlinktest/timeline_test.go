package slowlinktest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
)

// printTimeline logs the bytes on each client's link in each interval, and the chunks that its sessions have sent again
// or received twice so far.
func (r *run) printTimeline(t *testing.T) {
	start := time.Now()
	last := make([]traffic, len(r.clients))
	for {
		var line strings.Builder
		for i, c := range r.clients {
			now := c.wireBytes()
			resent, repeated := duplicates(r.ctx, c.Runtime)
			fmt.Fprintf(&line, " | up %7d down %7d resent %3d twice %3d",
				now.up-last[i].up, now.down-last[i].down, resent, repeated)
			last[i] = now
		}
		t.Logf("%7v%s", time.Since(start), &line)
		if !r.sleep(*timeline) {
			return
		}
	}
}

func duplicates(ctx context.Context, r *host.Runtime) (resent, repeated uint64) {
	stats, _ := r.Stats(ctx) // fails only when the run is over
	for _, session := range stats.Sessions {
		resent += session.Resent
		repeated += session.Repeated
	}
	return resent, repeated
}
