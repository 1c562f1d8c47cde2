package host_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

// A handlerStarter has me call work for each message, and returns the subject of a warning and a way to send.
type handlerStarter func(t *testing.T, me, other *host.Runtime, work func()) (subject string, send func())

func startListener(concurrency int) handlerStarter {
	return func(t *testing.T, me, other *host.Runtime, work func()) (string, func()) {
		host.Check(t, me.ListenWith(func(*host.Message) { work() }, host.ListenOptions{Concurrency: concurrency}))
		return me.Address(), func() { other.Post(host.Draft{To: me.Address(), Value: "x"}) }
	}
}

func startRoomReader(t *testing.T, me, other *host.Runtime, work func()) (string, func()) {
	mine, err := me.Join(t.Context(), "stuck", host.JoinOptions{})
	host.Check(t, err)
	theirs, err := other.Join(t.Context(), "stuck", host.JoinOptions{})
	host.Check(t, err)
	go func() {
		for e := range mine.Events(t.Context()) {
			if _, ok := e.(*host.RoomMessage); ok {
				work()
			}
		}
	}()
	return "stuck", func() { host.Check(t, theirs.Broadcast(t.Context(), "x")) }
}

func startSubscriber(t *testing.T, me, other *host.Runtime, work func()) (string, func()) {
	_, err := me.Topic("news").Subscribe(t.Context(), func(*host.Delivered) error { work(); return nil })
	host.Check(t, err)
	return "news", func() { host.Check(t, other.Topic("news").Publish(t.Context(), "x")) }
}

func startJobs(t *testing.T, me, other *host.Runtime, work func()) (string, func()) {
	_, err := me.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error { work(); return nil })
	host.Check(t, err)
	return "", func() { host.Check(t, other.Queue("jobs").Send(t.Context(), "x")) }
}

func TestHandlerThatHoldsUpMessagesGetsOneWarning(t *testing.T) {
	starters := map[string]handlerStarter{
		"listener": startListener(1), "concurrency": startListener(4), "room": startRoomReader,
		"topic": startSubscriber, "queue": startJobs,
	}
	loads := map[string]struct {
		messages int
		each     time.Duration
		warnings int
	}{"slow": {4, 7 * time.Second, 1}, "alone": {1, 20 * time.Second, 0}, "steady": {20, time.Second, 0}}
	for name, start := range starters {
		for kind, load := range loads {
			t.Run(name+" "+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := serveInBubble(t, "")
					me, other := n.Connect(host.Options{}), n.Connect(host.Options{})
					subject, send := start(t, me, other, func() { time.Sleep(load.each) })
					for range load.messages {
						send()
					}
					warnings := holdUpWarnings(t, me)
					want := load.warnings
					if subject == "" {
						want = 0
					}
					if len(warnings) != want || want > 0 && !strings.Contains(warnings[0], subject) {
						t.Errorf("got %q, want %d about %s", warnings, want, subject)
					}
				})
			})
		}
	}
}

// holdUpWarnings collects the warnings of the next minute.
func holdUpWarnings(t *testing.T, r *host.Runtime) (texts []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for e := range r.Events(ctx) {
		if p, ok := e.(host.Problem); ok && strings.Contains(p.Text, "held up") {
			texts = append(texts, p.Text)
		}
	}
	return texts
}
