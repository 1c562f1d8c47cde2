package broker

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

type changingGuard struct{ atomic.Pointer[Scope] }

func (g *changingGuard) Scope() *Scope { return g.Load() }

func (g *changingGuard) allow(patterns ...string) {
	g.Store(&Scope{Narrowed: true, Patterns: patterns})
}

type bodies []string

func (b *bodies) Deliver(d *Delivery) { *b = append(*b, string(d.Message.Body)) }

func TestScopeSurvivesARestartAndIsCheckedOnDelivery(t *testing.T) {
	log, g, id := &journaltest.Log{}, &changingGuard{}, ID{Name: "s"}
	f := restoreFixture(t, log, Settings{})
	q, err := f.Subscription(id, Settings{})
	f.must(err)
	g.allow("a")
	f.must(q.Collect(Binding{Filter: "#", Pattern: true, QoS: 1, Guard: g}))
	g.allow("a", "b")
	f.Memory.StoreScopes()
	f.must(f.Memory.Sync())

	f = restoreFixture(t, log.Crash(), Settings{})
	for _, name := range []string{"a", "b", "c"} {
		f.must(f.post(textTo(topicAt(name), name)))
	}
	q, err = f.Subscription(id, Settings{})
	f.must(err)
	g.allow("b", "c")
	var got bodies
	c, err := q.Consume(&got, ConsumerOptions{Guard: g})
	f.must(err)
	if c.Grant(1); fmt.Sprint(got) != "[b]" || len(q.Browse()) > 0 || f.Drops.Counts()[drops.NotAuthorized] != 1 {
		t.Errorf("delivered %v, %d left, drops %v", got, len(q.Browse()), f.Drops.Counts())
	}
}

func TestMatchQuicklyAgreesWithMatch(t *testing.T) {
	literals := []string{"a", "ab", "", "$a", `a\.`, `a\.#`, `\#`, `\\`, "a#"}
	join := func(words []string) (all []string) {
		for _, a := range words {
			for _, b := range words {
				for _, c := range words {
					all = append(all, a+"."+b+"."+c)
				}
				all = append(all, a+"."+b)
			}
		}
		return append(all, words...)
	}
	s, names := address.DefaultSyntax, join(literals)
	for _, pattern := range join(append(literals, "*", "#")) {
		for _, name := range names {
			if want := s.Match(pattern, name); matchQuickly(s, pattern, name) != want {
				t.Fatalf("%q and %q: want %t", pattern, name, want)
			}
		}
	}
}

func TestStatesKeepTheNameOfATemporaryTopicSecret(t *testing.T) {
	f := newFixture(t, Settings{})
	q, err := f.Subscription(ID{Name: "s"}, Settings{})
	f.must(err)
	f.must(q.Collect(Binding{Filter: "secret", Guard: &Scope{Temporary: true}}))
	if states := f.States(); len(states) > 0 {
		t.Errorf("got %v", states)
	}
}

func TestConsumerWithoutPermissionLeavesMessagesToOthers(t *testing.T) {
	f, g := newFixture(t, Settings{}), &changingGuard{}
	g.Store(&Scope{})
	var first, second bodies
	c, err := f.queue("q").Consume(&first, ConsumerOptions{Guard: g, Priority: 1})
	f.must(err)
	other, err := f.queue("q").Consume(&second, ConsumerOptions{})
	f.must(err)
	c.Grant(10)
	other.Grant(10)
	post := func(body, group string) {
		m := textTo(queueAt("q"), body)
		m.Group = group
		f.must(f.post(m))
	}
	post("1", "g")
	g.Store(nil)
	post("2", "g")
	post("3", "")
	c.Grant(1)
	if c.Close(); fmt.Sprint(first, second) != "[1] [3 1 2]" {
		t.Errorf("got %v and %v", first, second)
	}
}
