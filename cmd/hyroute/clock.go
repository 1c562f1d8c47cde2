package main

import (
	"context"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
)

// nowMillis returns the Unix time in milliseconds, the format of the timestamps that the demo page and this command
// send.
func nowMillis() float64 { return float64(time.Now().UnixMicro()) / 1000 }

// maxClocks is the maximum number of senders whose clock offsets are cached.
const maxClocks = 1024

// timestamped holds the JSON fields used to measure latency. A timestamped message has At, its send time, and either
// Text or Stream and N. A clock request and its reply have Clock.
type timestamped struct {
	Text   *string  `json:"text"`
	Stream *string  `json:"stream"`
	N      *uint64  `json:"n"`
	At     *float64 `json:"at"`
	Clock  *float64 `json:"clock"`
}

// readTimestamped decodes a timestamped message, a clock request or a clock reply. ok is false for any other message.
func readTimestamped(m *host.Message) (t timestamped, ok bool) {
	if m.IsBytes() || m.JSON(&t) != nil {
		return timestamped{}, false
	}
	return t, t.Clock != nil || t.At != nil && (t.Text != nil || t.Stream != nil && t.N != nil)
}

// clocks caches how far each sender's clock is ahead of the local clock, in milliseconds. The offset is needed to
// compute a message's one-way latency.
type clocks struct {
	mu      sync.Mutex
	offsets map[string]*float64 // by sender address; nil until the sender has answered
}

// delay returns the latency, in milliseconds, of a message that was sent at time at on the sender's clock. It returns
// false until the sender's clock offset is known. The first call for a sender starts measuring that offset.
func (c *clocks) delay(ctx context.Context, r *host.Runtime, from string, at float64) (float64, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead, asked := c.offsets[from]
	if !asked {
		if c.offsets == nil || len(c.offsets) >= maxClocks {
			c.offsets = map[string]*float64{}
		}
		c.offsets[from] = nil
		go c.measure(ctx, r, from)
	}
	if ahead == nil {
		return 0, false
	}
	return max(nowMillis()-(at-*ahead), 0), true
}

// measure measures a sender's clock offset three times, and keeps the sample with the shortest round trip, which is the
// most accurate.
func (c *clocks) measure(ctx context.Context, r *host.Runtime, of string) {
	best := -1.0
	for range 3 {
		start := nowMillis()
		answer, err := r.Request(ctx, of, map[string]float64{"clock": start})
		if err != nil {
			return
		}
		end := nowMillis()
		t, ok := readTimestamped(answer)
		if !ok || t.Clock == nil {
			return
		}
		if took := end - start; best < 0 || took < best {
			best = took
			ahead := *t.Clock - (start+end)/2
			c.mu.Lock()
			c.offsets[of] = &ahead
			c.mu.Unlock()
		}
	}
}
