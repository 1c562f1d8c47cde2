package webhook

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestABrokenConnectionUsesOneAttemptForEachRequest(t *testing.T) {
	answer := func(_ http.ResponseWriter, r request) int {
		if r.text == "bad" {
			panic(http.ErrAbortHandler)
		}
		time.Sleep(time.Millisecond) // so that each request leaves a connection of its own in the pool
		return http.StatusOK
	}
	withFixture(t, oneHook, answer, func(b *fixture) {
		b.send(jobs, strings.Fields(strings.Repeat("good ", defaultConcurrency))...)
		b.after(time.Second)
		b.send(jobs, "bad")
		b.expect("requests before the first pause", strings.Count(summary(b.after(0)), "bad"), 1)
		b.expect("requests in all", strings.Count(summary(b.after(time.Hour)), "bad"), 10)
		b.expect("dead letters", len(b.waiting(deadLetters)), 1)
	})
}
