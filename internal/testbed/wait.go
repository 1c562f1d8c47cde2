package testbed

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Eventually polls until a condition is met, and fails the test after timeouts.Long.
func Eventually(t testing.TB, what string, met func() bool) {
	t.Helper()
	poll(t, what, 2*time.Millisecond, met)
}

func poll(t testing.TB, what string, pause time.Duration, met func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeouts.Long); !met(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}
