package testbed

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Within returns a function that polls until a condition is met, and fails the test after the limit, which it
// scales with timeouts.Scale.
func Within(limit time.Duration) func(t testing.TB, what string, met func() bool) {
	return func(t testing.TB, what string, met func() bool) {
		t.Helper()
		for deadline := time.Now().Add(timeouts.Scale(limit)); !met(); time.Sleep(2 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("timed out waiting until " + what)
			}
		}
	}
}
