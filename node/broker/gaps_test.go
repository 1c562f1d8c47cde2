package broker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var eventTopic = topicAt("$SYS.events.log.changed")

// An eventReader keeps what it gets, without acknowledging it.
type eventReader struct{ got []*Delivery }

func (r *eventReader) Deliver(d *Delivery) { r.got = append(r.got, d) }

func (r *eventReader) bodies() string {
	synctest.Wait()
	var all []string
	for _, d := range r.got {
		all = append(all, string(d.Message.Body))
	}
	return strings.Join(all, " ")
}

// withEvents runs a test on a broker whose notice for the event x is missed-x.
func withEvents(t *testing.T, maxMessages int, test func(fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Settings{Messages: maxMessages, WhenFull: DropWhenFull})
		f.Memory.SetNotice(func(missed *Message) *Message {
			return &Message{To: missed.To, Type: MissedEvents, QoS: 1, Body: append([]byte("missed-"), missed.Body...)}
		})
		f.must(f.ensure(eventTopic))
		test(f)
	})
}

func (f fixture) announce(bodies ...string) {
	f.t.Helper()
	for _, body := range bodies {
		f.must(f.Send(eventTopic, textTo(eventTopic, body)))
	}
}

func (f fixture) readEvents(q Queue, o ConsumerOptions) *eventReader {
	r := &eventReader{}
	c, err := q.Consume(r, o)
	f.must(err)
	c.Grant(1 << 30)
	return r
}

func TestNoticesDoNotPileUpWithAConsumerThatNeverAcknowledges(t *testing.T) {
	withEvents(t, 1, func(f fixture) {
		r := f.readEvents(f.subscribe("a", "$SYS.events.#"), ConsumerOptions{})
		f.announce("1", "2")
		time.Sleep(burstTime)
		f.announce("3", "4", "5", "6")
		if got, want := r.bodies(), "1 2 missed-3"; got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		r.got[0].Accept()
		if got, want := r.bodies(), "1 2 missed-3 missed-4"; got != want {
			t.Errorf("after an acknowledgement: got %q, want %q", got, want)
		}
	})
}

func TestABurstOfEventsHasALimit(t *testing.T) {
	withEvents(t, 1, func(f fixture) {
		r := f.readEvents(f.subscribe("a", "$SYS.events.#"), ConsumerOptions{})
		f.announce(strings.Fields(strings.Repeat("x ", 2*burstEvents))...)
		if got, want := r.bodies(), strings.Repeat("x ", 1+burstEvents)+"missed-x"; got != want {
			t.Errorf("got %d messages, want %d and a notice", len(r.got), 1+burstEvents)
		}
	})
}

func TestANoticePassesAConsumersSelector(t *testing.T) {
	withEvents(t, 1, func(f fixture) {
		q := f.subscribe("a", "$SYS.events.#")
		f.announce("1", "2", "3")
		f.holds(q, "1 missed-2")
		selector, err := ParseSelector("room = 'a'")
		f.must(err)
		if got := f.readEvents(q, ConsumerOptions{Selector: selector}).bodies(); got != "missed-2" {
			t.Errorf("got %q, want the notice", got)
		}
	})
}

func TestASubscriptionThatFillsTheMemoryBudgetHoldsUpNoEvents(t *testing.T) {
	withEvents(t, 0, func(f fixture) {
		f.Budget.SetLimit(1 << 20)
		abandoned, r := f.subscribe("a", "$SYS.events.#"), f.readEvents(f.subscribe("b", "$SYS.events.#"), ConsumerOptions{})
		const batches, size = 200, 20
		for range batches {
			var batch []*Message
			for range size {
				batch = append(batch, textTo(eventTopic, "x"))
			}
			f.must(f.SendAll(batch))
			for _, d := range r.got[len(r.got)-size:] {
				d.Accept()
			}
		}
		if r.bodies() != strings.TrimSpace(strings.Repeat("x ", batches*size)) {
			t.Errorf("the healthy subscriber got %d messages, want %d events", len(r.got), batches*size)
		}
		if left := abandoned.Browse(); left[len(left)-1].Type != MissedEvents {
			t.Errorf("the abandoned subscription has %d messages, and no notice at the end", len(left))
		}
	})
}
