package webhook

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
)

// A busyEndpoint refuses requests for one of the causes that real ones have, and always those with the text "bad".
type busyEndpoint struct {
	rate       float64       // of a token bucket, or of a window
	burst      float64       // of the bucket
	window     time.Duration // in which it counts requests instead
	atOnce     int
	noise      float64
	latency    time.Duration // on average
	retryAfter bool
	status     int
	downFrom   time.Duration
	downFor    time.Duration
	liftsAt    time.Duration // from then on it has no limit

	mu                sync.Mutex
	random            *rand.Rand
	used              float64
	usedAt            time.Duration
	running           int
	requests, refused int // of sound messages
	whileDown         int
	accepted          map[string]int
	latest            map[string]int // by group
	misordered        int
	doneAt            time.Duration
}

func (e *busyEndpoint) isDown(at time.Duration) bool {
	return at >= e.downFrom && at < e.downFrom+e.downFor
}

// admits needs mu.
func (e *busyEndpoint) admits(at time.Duration) bool {
	switch {
	case e.isDown(at):
		e.whileDown++
		return false
	case e.liftsAt > 0 && at >= e.liftsAt:
		return true
	case e.random.Float64() < e.noise, e.atOnce > 0 && e.running >= e.atOnce:
		return false
	case e.rate == 0:
		return true
	}
	most := e.burst
	if e.window == 0 {
		e.used = max(e.used-e.rate*(at-e.usedAt).Seconds(), 0)
	} else if most = e.rate * e.window.Seconds(); at/e.window != e.usedAt/e.window {
		e.used = 0
	}
	e.usedAt = at
	if e.used+1 > most+1e-9 {
		return false
	}
	e.used++
	return true
}

func (e *busyEndpoint) answer(w http.ResponseWriter, r request) int {
	time.Sleep(2 * time.Millisecond)
	e.mu.Lock()
	defer e.mu.Unlock()
	if r.text != "bad" {
		e.requests++
	}
	if r.text == "bad" || !e.admits(r.at) {
		if r.text != "bad" {
			e.refused++
		}
		if e.retryAfter {
			wait := max(e.window, time.Second)
			w.Header().Set("Retry-After", strconv.Itoa(int((wait-r.at%wait+time.Second-1)/time.Second)))
		}
		return e.status
	}
	n, _ := strconv.Atoi(r.text)
	if group := r.Data.Group; group != "" && n < e.latest[group] {
		e.misordered++
	}
	e.latest[r.Data.Group] = n
	e.running++
	took := time.Duration((0.5 + e.random.Float64()) * float64(e.latency))
	e.mu.Unlock()
	time.Sleep(took)
	e.mu.Lock()
	e.running--
	e.accepted[r.text]++
	e.doneAt = r.at
	return http.StatusOK
}

// A paceCase has an endpoint, a backlog for it, and the bounds that the webhook must keep.
type paceCase struct {
	name       string
	endpoint   *busyEndpoint
	count, bad int
	within     time.Duration
	refused    float64 // the share of requests
}

func paceCases() []paceCase {
	const ms, s = time.Millisecond, time.Second
	return []paceCase{
		{"5 a second", &busyEndpoint{rate: 5, window: s}, 3000, 0, 750 * s, 0.08},
		{"a window", &busyEndpoint{rate: 10, window: s, latency: 20 * ms}, 400, 1, 80 * s, 0.15},
		{"a window with Retry-After", &busyEndpoint{rate: 10, window: s, retryAfter: true}, 400, 1, 90 * s, 0.15},
		{"a slow window", &busyEndpoint{rate: 50, window: s, latency: 100 * ms}, 1000, 0, 35 * s, 0.15},
		{"a quota", &busyEndpoint{rate: 2, window: time.Minute}, 600, 0, 330 * s, 0.15},
		{"an announced quota", &busyEndpoint{rate: 1, window: time.Minute, retryAfter: true}, 300, 0, 330 * s, 0.1},
		{"a bucket", &busyEndpoint{rate: 20, burst: 20, latency: 30 * ms}, 600, 2, 45 * s, 0.2},
		{"no burst", &busyEndpoint{rate: 4, burst: 1}, 300, 0, 150 * s, 0.3},
		{"a trickle", &busyEndpoint{rate: 0.25, burst: 2}, 100, 0, 800 * s, 0.35},
		{"one at a time", &busyEndpoint{atOnce: 1, latency: 100 * ms}, 300, 1, 60 * s, 0.15},
		{"four at once", &busyEndpoint{atOnce: 4, latency: s}, 300, 1, 110 * s, 0.15},
		{"a limit that lifts", &busyEndpoint{rate: 5, window: s, liftsAt: 20 * s}, 1000, 0, 60 * s, 0.1},
		{"a width that lifts", &busyEndpoint{atOnce: 2, latency: s, liftsAt: 30 * s}, 600, 0, 120 * s, 0.1},
		{"an outage", &busyEndpoint{latency: 50 * ms, downFrom: 200 * ms, downFor: time.Hour}, 300, 0, 3720 * s, 0.8},
		{"down in a burst", &busyEndpoint{rate: 10, window: s, downFrom: s, downFor: time.Hour}, 14, 0, 3720 * s, 1},
		{"a tenth at random", &busyEndpoint{noise: 0.1, latency: 100 * ms}, 1000, 1, 120 * s, 0.15},
		{"half at random", &busyEndpoint{noise: 0.5, latency: 10 * ms}, 300, 0, 600 * s, 0.6},
		{"one bad message", &busyEndpoint{latency: 100 * ms}, 500, 1, 6 * s, 0},
		{"one bad message with Retry-After", &busyEndpoint{latency: 100 * ms, retryAfter: true}, 500, 1, 8 * s, 0},
		{"one bad message of few", &busyEndpoint{latency: 10 * ms}, 5, 1, s, 0},
		{"many bad messages", &busyEndpoint{latency: 100 * ms}, 500, 20, 40 * s, 0},
	}
}

// Each sound message arrives once, in the order of its group, at about the endpoint's pace and with few refusals. The
// bad ones, and no others, become dead letters.
func TestAWebhookKeepsToItsEndpointsPace(t *testing.T) {
	for seed := range tier.EachSeed(1) {
		for i, c := range paceCases() {
			t.Run(fmt.Sprint(seed, "/", c.name), func(t *testing.T) { playPace(t, c, seed, uint64(i)) })
		}
	}
}

func playPace(t *testing.T, c paceCase, seed, index uint64) {
	e := c.endpoint
	e.random = rand.New(rand.NewPCG(seed, index))
	e.accepted, e.latest = map[string]int{}, map[string]int{}
	e.status = []int{http.StatusTooManyRequests, http.StatusServiceUnavailable}[e.random.IntN(2)]
	settings := ""
	if (seed+index)%2 == 1 { // a refusal is no attempt, however few and quick those are
		settings = "\naddressSettings: [{match: jobs, maxDeliveryAttempts: 2, redeliveryDelay: 10ms, " +
			"deadLetter: '" + deadLetters + "'}]"
	}
	random := rand.New(rand.NewPCG(seed, 0))
	withFixture(t, oneHook+settings, e.answer, func(b *fixture) {
		for n := range c.count {
			m := broker.Message{Body: []byte(strconv.Itoa(n)), Text: true}
			if random.IntN(4) == 0 {
				m.Group = strconv.Itoa(random.IntN(40))
			}
			if n%20 == 2 && n/20 < c.bad {
				b.send(jobs, "bad")
			}
			b.post(jobs, m)
		}
		b.after(c.within + time.Hour)
		e.mu.Lock()
		defer e.mu.Unlock()
		for n := range c.count {
			b.expect(fmt.Sprint("deliveries of ", n), e.accepted[strconv.Itoa(n)], 1)
		}
		b.expect("dead letters", len(b.waiting(deadLetters)), c.bad)
		b.expect("messages out of order", e.misordered, 0)
		t.Logf("%d of %d requests were refused, and the last came after %v", e.refused, e.requests, e.doneAt)
		if e.doneAt > c.within || float64(e.refused) > c.refused*float64(e.requests) {
			t.Errorf("want at most a share of %v, within %v", c.refused, c.within)
		}
		if most := int(e.downFor/lastPause) + 40; e.whileDown > most {
			t.Errorf("%d requests came during the outage, want at most %d", e.whileDown, most)
		}
	})
}

// A run of bad messages looks like an outage until a probe reaches a sound one behind it.
func TestAWebhookGetsPastMoreBadMessagesThanItHolds(t *testing.T) {
	tier.Integration(t)
	const bad, sound = maxHeld + 100, 5
	var delivered atomic.Int32
	answer := func(_ http.ResponseWriter, r request) int {
		if r.text == "bad" {
			return http.StatusServiceUnavailable
		}
		delivered.Add(1)
		return http.StatusOK
	}
	withFixture(t, oneHook, answer, func(b *fixture) {
		for range bad {
			b.send(jobs, "bad")
		}
		for range sound {
			b.send(jobs, "sound")
		}
		for end := time.Now().Add(4 * time.Hour); delivered.Load() < sound && time.Now().Before(end); {
			b.after(time.Minute)
		}
		b.expect("sound messages", int(delivered.Load()), sound)
	})
}
