package broker

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

const testQuota = 20_000

func limited(f fixture) fixture {
	f.Memory.Admission().Quotas.SetLimit(func(string) int { return testQuota })
	return f
}

func sentBy(user string, to address.Destination, size int) *Message {
	return &Message{To: to, Body: make([]byte, size), QoS: 1, User: user}
}

// fill posts until the broker refuses, and returns the refusal.
func (f fixture) fill(next func(i int) *Message) error {
	for i := range 100_000 {
		if err := f.post(next(i)); err != nil {
			return err
		}
	}
	return nil
}

func (f fixture) subscribeAs(s *Scope, name, pattern string) (Queue, error) {
	q, err := f.Subscription(ID{Name: name}, Settings{})
	f.must(err)
	return q, q.Collect(Binding{Filter: pattern, Pattern: true, QoS: 1, Guard: s})
}

func (b *Memory) usages() map[journal.QuotaKey]int { return b.resources().admission.Quotas.Totals() }

func TestStorageQuotaHoldsUnderRandomUseAndRestarts(t *testing.T) {
	for seed := range tier.EachSeed(20) {
		random, log, refusals := rand.New(rand.NewPCG(seed, 0)), &journaltest.Log{}, 0
		f := limited(restoreFixture(t, log, Settings{}))
		named := address.Destination{Routing: address.Multicast, Name: "t.named", Queue: "q"}
		f.must(f.Create(Address{Destination: topicAt(named.Name)}))
		f.must(f.CreateQueue(Address{Destination: named, User: "u0"}))
		places := []address.Destination{
			queueAt("a"), queueAt("b"), queueAt("ring?ring-size=2"), queueAt("values?last-value=true"),
			topicAt("t.x"), topicAt("t.y"), topicAt(named.Name),
		}
		for _, d := range places {
			f.must(f.Create(Address{Destination: d, Lasting: true}))
		}
		message := func(user string) *Message {
			m := sentBy(user, places[random.IntN(len(places))], random.IntN(4000))
			m.Retain, m.LastValue = random.IntN(3) == 0, fmt.Sprint(random.IntN(2))
			return m
		}
		for step := range 200 {
			var err error
			switch user := fmt.Sprint("u", random.IntN(3)); random.IntN(20) {
			case 0:
				_, err = f.subscribeAs(&Scope{User: user}, fmt.Sprint(user, random.IntN(3)), "t.*")
			case 1:
				_, err = f.Purge(places[random.IntN(4)], 0)
			case 2:
				f.resources().admission.Quotas.Sweep()
			case 3, 4, 5:
				err = f.SendAll([]*Message{message(user), message(user), message(user)})
			default:
				err = f.post(message(user))
			}
			if errors.Is(err, ErrStorageQuota) {
				refusals++
			} else {
				f.must(err)
			}
			for p, n := range f.usages() {
				if n < 0 || n > testQuota {
					t.Fatalf("seed %d, step %d: %+v stores %d bytes", seed, step, p, n)
				}
			}
		}
		f.must(f.Memory.Sync())
		before, after := fmt.Sprint(f.usages()), fmt.Sprint(restoreFixture(t, log.Crash(), Settings{}).usages())
		if before != after || refusals == 0 {
			t.Errorf("seed %d, %d refusals: %s before the restart, and %s after it", seed, refusals, before, after)
		}
	}
}

func TestUserAtItsQuotaLeavesOthersAlone(t *testing.T) {
	f := limited(newFixture(t, Settings{}))
	q, err := f.subscribeAs(&Scope{User: "eve"}, "idle", "#")
	f.must(err)
	f.fails(f.fill(func(i int) *Message { return sentBy("eve", queueAt(fmt.Sprint(i)), 1000) }), ErrStorageQuota)
	for range 100 {
		f.must(f.post(sentBy("ann", topicAt("t"), 1000)))
	}
	if kept := len(q.Browse()); kept == 0 || kept+int(f.Drops.Counts()[drops.StorageLimit]) != 100 || kept > 20 {
		t.Errorf("the subscription kept %d; drops: %v", kept, f.Drops.Counts())
	}
	f.must(f.post(sentBy("ann", queueAt("0"), 1000)))
	if _, err = f.subscribeAs(&Scope{User: "eve"}, "another", "#"); !errors.Is(err, ErrStorageQuota) {
		t.Errorf("another durable subscription: %v", err)
	}
	if f.tables().queues.find(ID{Name: "another"}) != nil {
		t.Error("the refused subscription stayed")
	}
	_, err = f.Purge(queueAt("1"), 0)
	f.must(err)
	f.must(f.post(sentBy("eve", queueAt("1"), 1000)))
}

func TestTemporaryQueueAndItsDeadLettersDoNotCostTheSender(t *testing.T) {
	f := limited(newFixture(t, Settings{DeadLetter: queueAt("dead")}))
	replies := address.Destination{Routing: address.Anycast, Name: "replies", Temporary: true}
	f.must(f.Create(Address{Destination: replies, User: "eve", Settings: Settings{DeadLetter: queueAt("dead")}}))
	f.fails(f.fill(func(int) *Message { return sentBy("ann", replies, 1000) }), ErrStorageQuota)
	q, err := f.Queue(replies)
	f.must(err)
	for _, d := range employ(t, q, 100).has {
		d.Reject()
	}
	if dead := len(f.queue("dead").Browse()); dead == 0 || len(f.usages()) > 0 {
		t.Errorf("%d dead letters, and the usage %v", dead, f.usages())
	}
}

func TestWithoutAQuotaTheLargestUserIsRefusedFirst(t *testing.T) {
	for _, retain := range []bool{false, true} {
		f := newFixture(t, Settings{})
		f.fails(f.fill(func(i int) *Message {
			m := sentBy("eve", queueAt(fmt.Sprint(i/50)), 1000)
			if m.Retain = retain; retain {
				m.To = topicAt(fmt.Sprint(i))
			}
			return m
		}), budget.ErrExceeded)
		for range 100 {
			f.must(f.post(sentBy("ann", queueAt("orders"), 1000)))
		}
	}
}
