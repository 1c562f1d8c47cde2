package broker

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
)

func TestUnacknowledgedMessagesCount(t *testing.T) {
	for limit, s := range map[string]Settings{"maxBytes is 4000": {Bytes: 4000}, "maxMessages is 3": {Messages: 3}} {
		for _, name := range []string{"q", "q?ring-size=2", "q?last-value=true"} {
			f := newFixture(t, s)
			w, m := employ(t, f.queue(name), 100), textTo(queueAt(name), strings.Repeat("x", 1000))
			for range 3 {
				f.must(f.post(m))
			}
			err := f.post(m)
			if f.fails(err, ErrFull); !strings.Contains(err.Error(), limit) {
				t.Errorf("%q does not say %q", err, limit)
			}
			w.has[0].Accept()
			<-Room(err)
			f.must(f.post(m))
		}
	}
}

func TestConsumerThatFeedsItselfIsBounded(t *testing.T) {
	f, w := newFixture(t, Settings{Messages: 3}), &worker{}
	c, err := f.queue("q").Consume(w, ConsumerOptions{Origin: "me"})
	f.must(err)
	c.Grant(100)
	m := &Message{To: queueAt("q"), Origin: "me"}
	for range 6 {
		f.must(f.post(m))
	}
	f.fails(f.post(m), ErrFull)
}

func TestTopicLimitsApplyToEveryKindOfFilter(t *testing.T) {
	for _, filters := range [][]string{{"small", "large"}, {"#"}, {"*", "small"}} {
		f := newFixture(t, Settings{})
		settings := map[string]Settings{"small": {Messages: 2, WhenFull: DropWhenFull}}
		f.Configure(func(name string) Settings { return settings[name] })
		for range 4 {
			f.subscribe("s", filters...) // subscribing again must not reset the count
			f.must(f.post(textTo(topicAt("small"), "s")))
			f.must(f.post(textTo(topicAt("large"), "l")))
		}
		f.holds(f.subscribe("s"), "s l s l l l")
	}
}

func TestFloodIsRefusedAndOthersAreServed(t *testing.T) {
	body := make([]byte, 8<<10)
	for name, flood := range map[string]func(f fixture, unique string) error{
		"one queue":   func(f fixture, _ string) error { return f.post(&Message{To: queueAt("q"), Body: body}) },
		"many queues": func(f fixture, n string) error { return f.post(&Message{To: queueAt(n), Body: body}) },
		"retained": func(f fixture, n string) error {
			return f.post(&Message{To: topicAt(n), Body: body, Retain: true})
		},
		"offline subscription": func(f fixture, _ string) error {
			f.subscribe("s", "t")
			return f.post(&Message{To: topicAt("t"), Body: body, QoS: 1})
		},
		"transactions": func(f fixture, _ string) error {
			f.subscribe("s", "t")
			m := &Message{To: topicAt("t"), Body: body, QoS: 1}
			f.must(f.ensure(m.To))
			return f.SendAll([]*Message{m, m})
		},
		"filters": func(f fixture, n string) error { return f.bindTo(f.subscribe("s"), n+".#") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, Settings{})
			var err error
			for i := 0; err == nil && f.Budget.Used() <= f.Budget.Limit(); i++ {
				err = flood(f, fmt.Sprint(i))
			}
			f.fails(err, budget.ErrExceeded)
			f.fails(err, ErrFull)
			w := employ(t, f.subscribe("other", "news"), 1)
			f.must(f.post(&Message{To: topicAt("news"), Body: body}))
			if len(w.has) != 1 || len(f.Drops.Counts()) != 0 || Room(err) != nil {
				t.Errorf("%d delivered, drops %v, sender waits: %t", len(w.has), f.Drops.Counts(), Room(err) != nil)
			}
		})
	}
}

func TestSlowSubscriberDoesNotStarveAFastOne(t *testing.T) {
	f, body := newFixture(t, Settings{WhenFull: DropWhenFull}), make([]byte, 100<<10)
	slow, fast := f.subscribe("slow", "t"), employ(t, f.subscribe("fast", "t"), 500)
	for i := range 500 {
		f.must(f.post(&Message{To: topicAt("t"), Body: body, QoS: 1}))
		fast.has[i].Accept()
	}
	if kept, lost := len(slow.Browse()), int(f.Drops.Counts()[drops.MemoryLimit]); lost == 0 || kept+lost != 500 {
		t.Errorf("%d kept and %d counted as dropped, of 500", kept, lost)
	}
}

func TestFanOutIsChargedOnce(t *testing.T) {
	f := newFixture(t, Settings{})
	for i := range 100 {
		f.subscribe(fmt.Sprint(i), "t")
	}
	f.must(f.post(&Message{To: topicAt("t"), Body: make([]byte, 1<<20), QoS: 1}))
	if used := f.Budget.UsedBy(budget.Messages); used>>20 != 1 || f.Stats().Waiting != 100 {
		t.Errorf("%d bytes for %d copies of 1 MiB", used, f.Stats().Waiting)
	}
}

func TestNamesUsedOnceDoNotFillTheBudget(t *testing.T) {
	f := newFixture(t, Settings{})
	f.Budget.SetLimit(4 << 20)
	for i := range 20_000 {
		f.must(f.post(textTo(topicAt(fmt.Sprint(i)), "x")))
	}
	f.must(f.post(textTo(queueAt("q"), "x")))
}

func TestEveryDropIsCounted(t *testing.T) {
	f := newFixture(t, Settings{Messages: 2, WhenFull: DropWhenFull})
	offline := f.subscribe("s", "t")
	for range 3 {
		f.must(f.post(textTo(topicAt("t"), "x")))
		f.must(f.post(textTo(queueAt("ring?ring-size=1"), "x")))
		f.must(f.post(&Message{To: queueAt("value?last-value=true"), LastValue: "v"}))
	}
	f.must(f.post(&Message{To: topicAt("t")}))
	employ(t, offline, 1)
	offline.Delete()
	f.must(f.post(textTo(topicAt("t"), "x")))
	f.must(f.post(&Message{To: queueAt("old"), Expires: time.Unix(1, 0)}))
	f.must(f.post(&Message{To: topicAt("old"), Body: []byte("x"), Retain: true, Expires: time.Unix(1, 0)}))
	f.Sweep()
	employ(t, f.queue("ring"), 1).has[0].Reject()
	_, err := f.Purge(queueAt("value"), 0)
	f.must(err)
	want := map[drops.Reason]uint64{
		drops.QueueFull: 1, drops.Replaced: 4, drops.Offline: 1, drops.Deleted: 2, drops.NoSubscribers: 1,
		drops.Expired: 2, drops.Undeliverable: 1, drops.Purged: 1,
	}
	if got := f.Drops.Counts(); !maps.Equal(got, want) || f.Stats().Received != 13 {
		t.Errorf("of %d messages: dropped %v, want %v", f.Stats().Received, got, want)
	}
}
