package testbed

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Eventually polls until a condition is met, and fails the test after timeouts.Long.
func Eventually(t testing.TB, what string, met func() bool) {
	t.Helper()
	poll(t, timeouts.Long, what, met)
}

// Within returns a function like Eventually with another limit, which it scales with timeouts.Scale.
func Within(limit time.Duration) func(t testing.TB, what string, met func() bool) {
	return func(t testing.TB, what string, met func() bool) {
		t.Helper()
		poll(t, timeouts.Scale(limit), what, met)
	}
}

func poll(t testing.TB, limit time.Duration, what string, met func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); !met(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}
