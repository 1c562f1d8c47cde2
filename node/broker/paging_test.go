package broker

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/internal/wallclock/wallclocktest"
	"github.com/hyroute/hyroute/runtime/address"
)

const smallBudget = 1 << 20

// smallFixture is a durable broker with default settings and a small budget.
func smallFixture(t *testing.T, log *journaltest.Log) fixture {
	f := newFixture(t, Settings{DeadLetter: queueAt("dead")})
	f.Budget.SetLimit(smallBudget)
	f.must(f.Restore(log.Open(t)))
	return f
}

func numbered(to address.Destination, n, size int) *Message {
	m := textTo(to, fmt.Sprintf("%-*d", size, n))
	m.AddProperty("n", n)
	return m
}

// sendRange sends the numbers from first up to end.
func (f fixture) sendRange(to address.Destination, first, end, size int, changes ...func(*Message)) {
	f.t.Helper()
	f.must(f.ensure(to))
	for n := first; n < end; n++ {
		m := numbered(to, n, size)
		for _, change := range changes {
			change(m)
		}
		f.must(f.Stage(m))
		if n%64 == 0 {
			f.must(f.Sync())
		}
	}
	f.must(f.Sync())
	f.withinBudget()
}

func (f fixture) withinBudget() {
	if f.t.Helper(); f.Budget.Used() > f.Budget.Limit() {
		f.t.Fatalf("%d bytes of %d are in use", f.Budget.Used(), f.Budget.Limit())
	}
}

// take adds a consumer with that much credit.
func (f fixture) take(q Queue, credit int, o ConsumerOptions) (hand, Consumer) {
	got := make(hand, credit)
	c, err := q.Consume(got, o)
	f.must(err)
	c.Grant(credit)
	return got, c
}

func (f fixture) isNumber(d *Delivery, want int) *Delivery {
	if got := strings.TrimSpace(string(d.Message.Body)); got != strconv.Itoa(want) {
		f.t.Helper()
		f.t.Fatalf("got message %.20q, want %d", got, want)
	}
	return d
}

// drain consumes the numbers from first up to end.
func (f fixture) drain(q Queue, first, end int) {
	f.t.Helper()
	got, c := f.take(q, end-first, ConsumerOptions{})
	defer c.Close()
	for n := first; n < end; n++ {
		f.isNumber(<-got, n).Accept()
		f.withinBudget()
	}
	f.must(f.Sync())
}

func TestBacklogOfManyBudgetsSurvivesCrashesInOrder(t *testing.T) {
	tier.Integration(t)
	const count = 8000
	log := &journaltest.Log{Slack: smallBudget / 2}
	f := smallFixture(t, log)
	f.subscribe("a", "t")
	f.subscribe("b", "t")
	f.sendRange(topicAt("t"), 0, count/2, 1000)
	f.drain(f.subscribe("a"), 0, count/4)
	log = log.Crash()
	f = smallFixture(t, log)
	f.sendRange(topicAt("t"), count/2, count, 1000)
	f.drain(f.subscribe("a"), count/4, count)
	f = smallFixture(t, log.Crash())
	f.drain(f.subscribe("b"), 0, count)
	if s := f.resources().journal.Stats(); s.LiveBytes > 500 || f.Budget.UsedBy(budget.Messages) != 0 || f.Dropped() != 0 {
		t.Errorf("%+v, %d bytes of memory, drops %v", s, f.Budget.UsedBy(budget.Messages), f.Drops.Counts())
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The heap is measured, because the budget only knows what the broker tells it.
func TestPagedMessageCostsAFewBytes(t *testing.T) {
	tier.Integration(t)
	const count = 40_000
	log := &journaltest.Log{Slack: 4 << 20}
	open := func() fixture {
		f := newFixture(t, Settings{})
		f.resources().window = 1
		f.must(f.Restore(log.Open(t)))
		return f
	}
	f := open()
	f.subscribe("s", "t")
	f.sendRange(topicAt("t"), 0, count, 10)
	charged, before := int(f.Budget.UsedBy(budget.Messages)), liveHeap()
	f.resources().journal.Close()
	f.Unload()
	if freed := before - liveHeap(); charged > 16*count || freed > 16*count {
		t.Errorf("a message is charged %d bytes, and takes %d", charged/count, freed/count)
	}
	if f = open(); f.Stats().Waiting != count || int(f.Budget.UsedBy(budget.Messages)) > 16*count {
		t.Errorf("after a restart %d messages are charged %d bytes", f.Stats().Waiting, f.Budget.UsedBy(budget.Messages))
	}
}

func TestEveryKindOfBacklogLeavesMemory(t *testing.T) {
	tier.Integration(t)
	const count, size = 3000, 1000
	q := queueAt("q")
	for name, run := range map[string]func(f fixture){
		"delayed at random": func(f fixture) {
			delays := rand.New(rand.NewPCG(1, 2)).Perm(count)
			for n, delay := range delays {
				f.sendRange(q, delay, delay+1, size, func(m *Message) { m.DeliverAt = DeliveryTime(int64(delays[n] + 1)) })
			}
			time.Sleep(time.Minute)
			f.drain(f.queue("q"), 0, count)
		},
		"ahead of a selector's match": func(f fixture) {
			f.sendRange(q, 0, count, size)
			got, c := f.take(f.queue("q"), 1, ConsumerOptions{Selector: selecting(f.t, fmt.Sprint("n = ", count-1))})
			f.isNumber(<-got, count-1).Accept()
			f.withinBudget()
			c.Close()
			f.drain(f.queue("q"), 0, count-1)
		},
		"of a group whose consumer is stuck": func(f fixture) {
			f.sendRange(q, 0, count, size, inGroup)
			f.sendRange(q, count, count+1, size)
			stuck, c := f.take(f.queue("q"), 1, ConsumerOptions{})
			f.isNumber(<-stuck, 0)
			f.drain(f.queue("q"), count, count+1)
			c.Close()
			f.drain(f.queue("q"), 0, count)
		},
		"of a group whose consumer gets stuck": func(f fixture) {
			stuck, _ := f.take(f.queue("q"), 1, ConsumerOptions{})
			f.sendRange(q, 0, 1, size, inGroup)
			other, _ := f.take(f.queue("q"), 1, ConsumerOptions{})
			f.sendRange(q, 1, count, size, inGroup)
			f.sendRange(q, count, count+1, size)
			f.isNumber(<-stuck, 0)
			f.isNumber(<-other, count)
		},
		"with a selective consumer that stands by": func(f fixture) {
			f.resources().window = 1
			solo := queueAt("solo?exclusive=true")
			f.sendRange(solo, 0, 9, size)
			first := employ(f.t, f.queue("solo"), 0)
			for _, selector := range []string{"n = 4", "n = 7"} {
				f.take(f.queue("solo"), 1, ConsumerOptions{Selector: selecting(f.t, selector)})
			}
			synctest.Wait() // returns only once nothing is being loaded
			first.Grant(1)
			synctest.Wait()
			f.isNumber(first.has[0], 0)
		},
		"declined": func(f fixture) {
			f.sendRange(q, 0, count, size)
			got, _ := f.take(f.queue("q"), count, ConsumerOptions{})
			for n := range count {
				d := f.isNumber(<-got, n)
				d.Decline()
				d.Return(false)
				synctest.Wait()
			}
			f.withinBudget()
			f.drain(f.queue("q"), 0, count)
		},
		"browsed": func(f fixture) {
			f.sendRange(q, 0, count, size)
			got, _ := f.take(f.queue("q"), count, ConsumerOptions{Browse: true})
			for n := range count {
				f.isNumber(<-got, n)
			}
			f.withinBudget()
		},
		"dead-lettered and requeued": func(f fixture) {
			f.sendRange(q, 0, count, size)
			got, c := f.take(f.queue("q"), count, ConsumerOptions{})
			for range count {
				(<-got).Reject()
			}
			c.Close()
			if n, err := f.Requeue(queueAt("dead"), RequeueOptions{}); n != count || err != nil {
				f.t.Fatalf("requeued %d: %v", n, err)
			}
			f.drain(f.queue("q"), 0, count)
		},
		"spread over many queues": func(f fixture) {
			for n := range 60 {
				f.sendRange(queueAt(fmt.Sprint(n)), 0, count/60, size)
			}
			f.drain(f.queue("59"), 0, count/60)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(smallFixture(t, &journaltest.Log{Slack: smallBudget / 2})) })
		})
	}
}

func TestBacklogIsConsumedUnderAnyBudget(t *testing.T) {
	tier.Integration(t)
	const count, size = 40, 200_000
	for _, limit := range []int64{1, 64 << 10, smallBudget} {
		synctest.Test(t, func(t *testing.T) {
			log := &journaltest.Log{}
			f := restoreFixture(t, log, Settings{})
			f.sendRange(queueAt("q"), 0, count, size)
			f.sendRange(queueAt("other"), 0, 1, size)
			f = newFixture(t, Settings{})
			f.Budget.SetLimit(limit)
			f.must(f.Restore(log.Crash().Open(t)))
			got, _ := f.take(f.queue("q"), count, ConsumerOptions{})
			var batch Batch // it acknowledges nothing before it has all
			for n := range count {
				d := f.isNumber(<-got, n)
				d.Seen()
				batch.Settlements = append(batch.Settlements, Settlement{d, Accepted})
			}
			other, _ := f.take(f.queue("other"), 1, ConsumerOptions{})
			f.isNumber(<-other, 0).Accept()
			if limit == smallBudget {
				f.put("the batch does not stop publishers")
			}
			if f.must(CommitWait(f, batch)); f.resources().lent.Load() != 0 {
				t.Errorf("%d bytes are still lent", f.resources().lent.Load())
			}
		})
	}
}

func TestConsumerThatDoesNotReadLeavesTheBacklogOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := smallFixture(t, &journaltest.Log{Slack: smallBudget / 2})
		got, _ := f.take(f.queue("q"), 5000, ConsumerOptions{})
		f.sendRange(queueAt("q"), 0, 5000, 1000)
		time.Sleep(time.Minute)
		if f.withinBudget(); f.resources().lent.Load() != 0 {
			t.Errorf("%d bytes are lent", f.resources().lent.Load())
		}
		for n := range 5000 {
			f.isNumber(<-got, n).Accept()
		}
	})
}

func TestReclaimFindsMessagesOnDisk(t *testing.T) {
	log := &journaltest.Log{}
	f := smallFixture(t, log)
	f.sendRange(queueAt("q"), 0, 200, 1000)
	got, _ := f.take(f.queue("q"), 200, ConsumerOptions{})
	held := map[uint64]bool{}
	for n := range 200 {
		held[(<-got).StoredID()] = n%50 == 49
	}
	f.must(f.Sync())
	f = smallFixture(t, log.Crash())
	w := employ(t, f.queue("q"), 0)
	if w.Consumer.Reclaim(func(id uint64) bool { return held[id] }); len(w.has) != 4 {
		t.Fatalf("reclaimed %d messages", len(w.has))
	}
	for i, d := range w.has {
		f.isNumber(d, 50*i+49)
	}
}

func TestAStepOfTheClockExpiresNoStoredMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 200 // several budgets, so most are read back from the disk
		log, to := &journaltest.Log{}, queueAt("commands")
		smallFixture(t, log).sendRange(to, 0, count, 20_000, func(m *Message) { m.Expires = time.Now().Add(time.Hour) })
		time.Sleep(time.Minute)
		clock, step := wallclocktest.New()
		step(365 * 24 * time.Hour)
		f := fixture{&Memory{Budget: budget.New(smallBudget), Drops: drops.New(nil)}, t}
		f.Memory.Admission().Clock = clock
		f.must(f.Restore(log.Crash().Open(t)))
		q, err := f.Queue(to)
		f.must(err)
		time.Sleep(58 * time.Minute)
		f.drain(q, 0, count/2)
		time.Sleep(time.Minute)
		f.take(q, 1, ConsumerOptions{})
		synctest.Wait()
		if expired := f.Drops.Counts()[drops.Expired]; expired != count/2 {
			t.Errorf("%d messages expired after their hour, want %d", expired, count/2)
		}
	})
}
