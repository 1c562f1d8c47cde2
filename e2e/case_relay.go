//go:build linux

package main

import (
	"context"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

// relayOnly is for a browser without WebRTC: all messages use the relay, and the node restarts in mid traffic.
func relayOnly(ctx context.Context, st *stage) error {
	p := plan{Count: 10_000, Rate: 500}
	if st.settings.short {
		p = plan{Count: 1000, Rate: 200}
	}
	// A WebKit that was built with WebRTC must stay on the relay too.
	if err := st.network.DropUDP(); err != nil {
		return err
	}
	st.checks = append(st.checks, func(records []history.Record) error {
		return onlyPath(records, "relay", span{0, st.since()})
	})
	return st.streams(ctx, p, patience, func(ctx context.Context, passed func(float64) error) error {
		if err := passed(0.5); err != nil {
			return err
		}
		away, err := st.node.again(ctx, nodeAway)
		st.wants.outages = append(st.wants.outages, away)
		return err
	})
}
