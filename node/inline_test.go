package node

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Frames that are written inline fill the socket of a client that does not read, so one of them is written in part. The sender is never
// held up, and every accepted frame arrives whole and in order.
func TestInlineWritesToAFullSocket(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Limits.PingLimit = 10 * timeouts.Short })
	from, slow := w.enter(), w.enter()
	from.name(1, slow.url)
	random, counters := rand.New(rand.NewPCG(1, 2)), &w.node.counters
	var sent []string
	for counters.refusedFrames.Load() == 0 {
		sent = append(sent, fmt.Sprint(len(sent), strings.Repeat("x", maxInline/2+random.IntN(maxInline/2-32))))
		from.forward(1, sent[len(sent)-1])
		for counters.frames.Load()+counters.refusedFrames.Load() < uint64(len(sent)) {
			runtime.Gosched()
		}
	}
	slow.expectName(1, from.url)
	for _, f := range sent[:len(sent)-1] {
		slow.expectForward(1, f)
	}
	from.forward(1, "after")
	slow.expectForward(1, "after")
}

// The closing handshake reads the socket in the writer's goroutine, while the reader may still handle a frame. This is
// for the race detector.
func TestClosingWhileFramesAreRelayed(t *testing.T) {
	w := newWorld(t, nil)
	for range 100 {
		from := w.enter()
		from.name(1, from.url)
		for range 200 {
			from.forward(1, "x")
		}
		from.expectName(1, from.url)
		for _, c := range w.node.sockets.list() {
			c.goAway()
		}
		if code := from.closed(); code != closeGoingAway {
			t.Fatal(code)
		}
	}
}
