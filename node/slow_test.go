package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// stuffed is a user who does not read, and whose queue at the node is full of frames from another one.
func stuffed(t *testing.T, w *world, from *user) *user {
	u := w.enter()
	stuff(t, from, u)
	return u
}

// stuff returns how many frames the node accepted.
func stuff(t *testing.T, from, u *user) int {
	from.name(1, u.url)
	f := strings.Repeat("x", 32<<10)
	for accepted := 0; ; accepted++ {
		from.forward(1, f)
		// A question after each frame, so that a NOTICE is seen at once.
		from.send(`{"id":9,"type":"update","from":"` + from.url + `","to":"hyperty://nowhere.example/x"}`)
		p, err := from.read()
		check(t, err)
		if !p.binary {
			continue
		}
		e, err := frame.ReadEnvelopeUpTo(frame.MaxHandle, p.bytes)
		if err != nil || e.Kind != frame.KindNotice || e.Reason != frame.NoticeFull || string(e.Frame) != f[:frame.NoticeHead] {
			t.Fatalf("got %+v, %v", e, err)
		}
		from.next()
		return accepted
	}
}

func TestSlowClientGetsNoMoreFrames(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Limits.PingLimit = timeouts.Short })
	a, other := w.enter(), w.enter()
	slow := w.enter()
	accepted := stuff(t, a, slow)
	a.name(2, other.url)
	a.forward(2, "others go on")
	other.expectName(1, a.url)
	other.expectForward(1, "others go on")
	// It is not lost: once it reads, frames come through again.
	slow.expectName(1, a.url)
	for range accepted {
		if e := slow.nextEnvelope(); e.Kind != frame.KindForward || e.Handle != 1 {
			t.Fatalf("got %+v", e)
		}
	}
	w.until("the queue has room again", func() bool {
		r, _, _ := w.node.routes.locate(address.MustParse(slow.url))
		return r.client.Load().out.size.Load() < 900<<10
	})
	a.forward(1, "welcome back")
	for {
		if e := slow.nextEnvelope(); string(e.Frame) == "welcome back" {
			break
		}
	}
	a.quiet()
}

// overfill sends JSON until the node closes the slow client.
func overfill(a, slow *user) {
	text := `{"id":9,"type":"update","from":"` + a.url + `","to":"` + slow.url + `","body":{"value":"` + strings.Repeat("x", 512<<10) + `"}}`
	// The queue takes JSON up to a higher mark; then the client is closed, and is nobody.
	for {
		a.send(text)
		a.send(`{"id":10,"type":"update","from":"` + a.url + `","to":"hyperty://nowhere.example/x"}`)
		if answer := a.next(); answer["id"] == float64(9) {
			a.expectCode(answer, 404)
			a.next()
			break
		}
	}
}

func TestSlowClientIsClosed(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Limits.PingLimit, c.Limits.CloseLimit = timeouts.Short, 100*time.Millisecond })
	a, other := w.enter(), w.enter()
	slow := stuffed(t, w, a)
	overfill(a, slow)
	w.until("the slow client is away", func() bool { return w.away(slow.url) })
	if !strings.Contains(w.log.String(), "client is too slow") {
		t.Error("the log does not say so")
	}
	other.quiet()
}

// Sixteen subscribe, one never reads: it is closed as too slow, and the others get everything in order.
func TestSlowReaderDoesNotStallTheFanOut(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Limits.PingLimit, c.Limits.CloseLimit, c.Limits.Queue = timeouts.Short, 100*time.Millisecond, 1<<20
	})
	const object, readers, window, messages = "comm://a.example/o/changes", 15, 8, 200
	sender := w.enter()
	slow := w.enter()
	slow.expect(200, sub(slow, object))
	stuff(t, sender, slow)
	got := make(chan error, readers*window)
	for range readers {
		u := w.enter()
		u.expect(200, sub(u, object))
		go func() {
			for i := 0; ; i++ {
				p, err := u.read()
				if err == nil && !strings.HasPrefix(string(p.bytes), fmt.Sprintf(`{"id":%d,`, i)) {
					err = fmt.Errorf("message %d is %.40s", i, p.bytes)
				}
				got <- err
				if err != nil {
					return
				}
			}
		}()
	}
	text := `,"type":"update","from":"` + sender.url + `","to":"` + object + `","body":{"value":"` + strings.Repeat("x", 4<<10) + `"}}`
	for i := 0; i < messages || i < 20*messages && !w.away(slow.url); i++ { // the system's buffers may take what was refused a moment ago
		sender.send(fmt.Sprintf(`{"id":%d%s`, i, text))
		if i < window {
			continue
		}
		for range readers {
			check(t, <-got)
		}
	}
	for range readers * window {
		check(t, <-got)
	}
	w.until("the slow client is closed", func() bool { return w.away(slow.url) })
	sender.expectNotice(1, frame.NoticeNoRuntime, "")
	sender.quiet()
}

// A slow client that still reads learns why it is closed.
func TestSlowClientLearnsWhy(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Limits.PingLimit, c.Limits.CloseLimit = timeouts.Short, timeouts.Short
		c.Limits.Queue = 1 << 20
	})
	a := w.enter()
	slow := stuffed(t, w, a)
	overfill(a, slow)
	if code := slow.closed(); code != closeTooSlow {
		t.Errorf("closed with %d", code)
	}
}
