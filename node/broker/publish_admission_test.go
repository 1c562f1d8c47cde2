package broker

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

// A message that is confirmed is in every subscription, unless a setting lets one drop it. A refused one is in none.
func TestFullSubscriptionRefusesOrDrops(t *testing.T) {
	const sends, size = 40, 2 << 20
	body := make([]byte, size)
	for _, c := range []struct {
		name              string
		settings          Settings
		budget            int64
		private, qos0     bool
		storage           int
		refused, dropping bool
	}{
		{name: "default limit", refused: true},
		{name: "memory budget", budget: 16 << 20, refused: true},
		{name: "default beside a set limit", settings: Settings{Messages: 1000}, refused: true},
		{name: "set limit", settings: Settings{Messages: 3}, refused: true},
		{name: "set limit that drops", settings: Settings{Messages: 3, WhenFull: DropWhenFull}, dropping: true},
		{name: "set limit that refuses", settings: Settings{Bytes: 5 * size, WhenFull: RefuseWhenFull}, refused: true},
		{name: "default limit that drops", settings: Settings{WhenFull: DropWhenFull}, dropping: true},
		{name: "user's quota", storage: 5 * size, dropping: true},
		{name: "user's quota that refuses", storage: 5 * size, settings: Settings{WhenFull: RefuseWhenFull}, refused: true},
		{name: "not durable", private: true, dropping: true},
		{name: "not durable, refusing", private: true, settings: Settings{WhenFull: RefuseWhenFull}, refused: true},
		{name: "QoS 0", qos0: true, settings: Settings{WhenFull: RefuseWhenFull}, dropping: true},
	} {
		for _, batch := range []int{1, 2} {
			t.Run(fmt.Sprint(c.name, batch), func(t *testing.T) {
				f := newFixture(t, c.settings)
				if f.Budget.SetLimit(1 << 30); c.budget > 0 {
					f.Budget.SetLimit(c.budget)
				}
				f.Admission().Quotas.SetLimit(func(string) int { return c.storage })
				fast, _ := f.take(f.subscribe("fast", "t"), sends, ConsumerOptions{})
				id := ID{Name: "slow"}
				if c.private {
					id = ID{}
				}
				slow, err := f.Subscription(id, c.settings)
				f.must(err)
				slow.Bind(Binding{Filter: "t", QoS: 1, Guard: &Scope{User: "ann"}})
				employ(t, slow, 0)
				f.must(f.ensure(topicAt("t")))
				m, confirmed, received := &Message{To: topicAt("t"), Body: body, QoS: 1}, 0, 0
				if c.qos0 {
					m.QoS = 0
				}
				for range sends / batch {
					if err := f.SendAll([]*Message{m, m}[:batch]); err == nil {
						confirmed += batch
					} else {
						f.fails(err, ErrFull)
					}
					for ; len(fast) > 0; received++ {
						(<-fast).Accept()
					}
				}
				kept, dropped := len(slow.Browse()), int(f.Dropped())
				if received != confirmed || kept+dropped != confirmed || kept == 0 ||
					confirmed < sends != c.refused || dropped > 0 != c.dropping {
					t.Errorf("%d confirmed, %d received, %d kept, %d dropped", confirmed, received, kept, dropped)
				}
			})
		}
	}
}

func TestRefusedPublisherIsToldOfRoom(t *testing.T) {
	f := newFixture(t, Settings{Messages: 1, WhenFull: RefuseWhenFull})
	q := f.subscribe("s", "t")
	f.must(f.post(textTo(topicAt("t"), "first")))
	second := textTo(topicAt("t"), "second")
	second.Retain = true
	room := Room(f.post(second))
	if room == nil || len(f.Retained("t", false)) != 0 {
		t.Fatal("the publisher cannot wait, or its refused message is retained")
	}
	employ(t, q, 1).has[0].Accept()
	<-room
	f.must(f.post(second))
}

// Release 0.2.0 stored the default limits as numbers, which must not become limits that an operator has set.
func TestStoredDefaultsAreNoLimits(t *testing.T) {
	log := &journaltest.Log{}
	old := &Memory{}
	f := fixture{old, t}
	f.must(old.Restore(log.Open(t)))
	_, err := old.Subscription(ID{Name: "s"}, Settings{Messages: defaultMessages, Bytes: defaultBytes})
	f.must(errors.Join(err, old.Sync()))
	f.Memory = &Memory{}
	f.must(f.Restore(log.Crash().Open(t)))
	q, err := f.Subscription(ID{Name: "s"}, Settings{})
	f.must(err)
	if s := q.(*queue).capacity.settings(); q.(*queue).capacity.maxima(s).bytes <= defaultBytes || s.withoutDefaults() != (Settings{}) {
		t.Errorf("restored %+v", s)
	}
}

func TestFailedMessageWaitsForRoomAmongTheDeadLetters(t *testing.T) {
	for _, obstacle := range []string{"limit", "limit without storage", "disk"} {
		synctest.Test(t, func(t *testing.T) {
			log, f := &journaltest.Log{}, newFixture(t, Settings{})
			f.Configure(func(name string) Settings {
				if name == "dead" && obstacle != "disk" {
					return Settings{Messages: 1}
				}
				return Settings{DeadLetter: queueAt("dead")}
			})
			if obstacle != "limit without storage" {
				f.must(f.Restore(log.Open(t)))
			}
			f.sendRange(queueAt("q"), 0, 5, 1)
			w := employ(t, f.queue("q"), 100)
			for n, d := range f.got(w, "0 1 2 3 4") {
				log.Full.Store(obstacle == "disk" && n > 0)
				d.Explain("bad " + d.Message.Header("n"))
				d.Reject()
			}
			time.Sleep(time.Minute)
			f.got(w, "")
			f.holds(f.queue("q"), "1 2 3 4")
			f.holds(f.queue("dead"), "0")
			if f.resources().journal != nil {
				crashed := restoreFixture(t, log.Crash(), Settings{})
				crashed.holds(crashed.queue("q"), "1 2 3 4")
			}
			_, err := f.Purge(queueAt("q"), 1)
			f.must(err)
			log.Full.Store(false)
			letters, _ := f.take(f.queue("dead"), 10, ConsumerOptions{})
			for _, n := range []int{0, 2, 3, 4} {
				d := f.isNumber(<-letters, n)
				if d.Accept(); d.Message.Header(DeadLetterReason) != fmt.Sprint("bad ", n) {
					t.Errorf("%s: letter %d has the headers %v", obstacle, n, d.Message.Headers)
				}
			}
			time.Sleep(time.Minute)
			if s := f.Stats(); s.Waiting+s.Unacknowledged != 0 || s.DeadLettered != 4 || f.Dropped() != 0 {
				t.Errorf("%s: %+v, drops %v", obstacle, s, f.Drops.Counts())
			}
		})
	}
}
