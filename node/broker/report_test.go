package broker

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAReplacedValueDoesNotHideAnOlderMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Settings{})
		to := queueAt("prices?last-value=true")
		set := func(key string) { f.must(f.post(&Message{To: to, LastValue: key})) }
		expect := func(want time.Duration) {
			t.Helper()
			in, err := f.Memory.Inspect(QueueName{At: to})
			f.must(err)
			if got := in.Oldest.Round(time.Second); got != want {
				t.Errorf("the oldest message is %v old, want %v", got, want)
			}
		}
		set("often")
		set("seldom")
		time.Sleep(time.Hour)
		set("often")
		expect(time.Hour)
		set("seldom")
		time.Sleep(time.Minute)
		set("often")
		expect(time.Minute)
		employ(t, f.queue("prices"), 2)
		expect(time.Minute)
	})
}

func TestAConsumerReportsHowLongItHasHeldAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Settings{})
		to := queueAt("jobs")
		for range 2 {
			f.must(f.post(&Message{To: to}))
		}
		time.Sleep(time.Hour)
		w := employ(t, f.queue("jobs"), 3)
		time.Sleep(time.Minute)
		w.has[0].Return(true) // and it gets that one again
		time.Sleep(time.Second)
		in, err := f.Memory.Inspect(QueueName{At: to})
		f.must(err)
		if got := in.Holders[0]; got.Held != 2 || got.Oldest != 61*time.Second {
			t.Errorf("got %+v, want 2 messages, held for up to 61 s", got)
		}
	})
}

func TestASubscriptionNamesTheQueueThatHasItsDeadLetters(t *testing.T) {
	f := newFixture(t, Settings{})
	f.Configure(func(name string) Settings { return Settings{DeadLetter: queueAt("dead-" + name)} })
	id := ID{Owner: "ann", Name: "all"}
	q, err := f.Subscription(id, Settings{PerBinding: true})
	f.must(err)
	for i := range 8 {
		topic := topicAt(fmt.Sprint("t", i))
		f.must(f.bindTo(q, topic.Name))
		f.must(f.post(textTo(topic, "x")))
	}
	expect := func(want string) {
		t.Helper()
		for range 20 {
			in, err := f.Memory.Inspect(QueueName{Subscription: id})
			f.must(err)
			if in.DeadLetter.Name != want {
				t.Fatalf("dead letters are said to be in %s, want %s", in.DeadLetter.Name, want)
			}
		}
	}
	employ(t, q, 8).has[5].Reject()
	expect("dead-t5")
}

// A writer that waits for the broker's lock stops all senders, so a listing must not hold it from queue to queue.
func TestListingSubscriptionsLeavesTheBrokerUnlocked(t *testing.T) {
	f := newFixture(t, Settings{})
	f.subscribe("busy", "a")
	q := f.findQueue(QueueName{Subscription: ID{Name: "busy"}})
	q.mu.Lock()
	listed := make(chan []SubscriptionState)
	go func() { listed <- f.Subscriptions() }()
	awaitCallFrom("(*queue).measure", "TestListingSubscriptionsLeavesTheBrokerUnlocked")
	free := f.tables().mu.TryLock()
	if free {
		f.tables().mu.Unlock()
	}
	q.mu.Unlock()
	if all := <-listed; !free || len(all) != 1 {
		t.Errorf("the broker's lock was free: %v; listed %v", free, all)
	}
}

// awaitCallFrom waits until a goroutine of a test is in a function.
func awaitCallFrom(function, test string) {
	stacks := make([]byte, 1<<22)
	for {
		size := runtime.Stack(stacks, true)
		for stack := range strings.SplitSeq(string(stacks[:size]), "\n\n") {
			if strings.Contains(stack, function) && strings.Contains(stack, test) {
				return
			}
		}
		runtime.Gosched()
	}
}
