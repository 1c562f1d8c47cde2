package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

func TestRepeatedRefusalIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := make(chan string, 16)
		w := nodeWatch{report: func(format string, _ ...any) { lines <- format }}
		for range 3 {
			w.event(host.NodeChanged{Status: "disconnected", Reason: "refused"})
			w.event(host.NodeChanged{Status: "live"})
		}
		before := len(lines)
		time.Sleep(2 * refusalWait)
		if before != 1 || len(lines) != 2 {
			t.Errorf("%d lines while refused and %d in all, want 1 and 2", before, len(lines))
		}
	})
}
