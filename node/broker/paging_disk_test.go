package broker

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestSlowReadHoldsUpOnlyItsConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		resume := make(chan struct{})
		f := smallFixture(t, &journaltest.Log{BeforeRead: func() error {
			if slow.Load() {
				<-resume
			}
			return nil
		}})
		f.sendRange(queueAt("q"), 0, 500, 1000)
		slow.Store(true)
		got, _ := f.take(f.queue("q"), 600, ConsumerOptions{})
		synctest.Wait()
		if len(got) == 0 || len(got) >= 500 {
			t.Fatalf("%d delivered without a read", len(got))
		}
		f.sendRange(queueAt("q"), 500, 600, 1000)
		f.sendRange(queueAt("other"), 0, 1, 10)
		f.drain(f.queue("other"), 0, 1)
		close(resume)
		for n := range 600 {
			f.isNumber(<-got, n).Accept()
		}
	})
}

func TestDamageStopsTheBrokerAndSkipsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var damaged atomic.Bool
		log := &journaltest.Log{BeforeRead: func() error {
			if damaged.Load() {
				return journal.ErrDamaged
			}
			return nil
		}}
		f := smallFixture(t, log)
		f.sendRange(queueAt("q"), 0, 500, 1000)
		damaged.Store(true)
		got, c := f.take(f.queue("q"), 500, ConsumerOptions{})
		c.Drain()
		for n := range len(got) {
			f.isNumber(<-got, n)
		}
		f.fails(f.post(textTo(queueAt("q"), "late")), journal.ErrDamaged)
		_, _, err := f.Peek(queueAt("q"), 0)
		f.fails(err, journal.ErrDamaged)
		f = smallFixture(t, log.Crash())
		f.drain(f.queue("q"), 0, 500)
	})
}

// Other traffic makes compaction move the backlog, and trim it from under those who read it.
func TestCompactionMovesABacklogRarelyAndUnnoticed(t *testing.T) {
	const backlog, traffic, size = 1000, 6000, 1000
	log := &journaltest.Log{}
	f := smallFixture(t, log)
	f.sendRange(queueAt("q"), 0, backlog, size)
	var done atomic.Bool
	var browsing sync.WaitGroup
	browsing.Go(func() {
		for q := f.queue("q"); !done.Load(); {
			n := 0
			err := q.BrowsePages(nil, 100, func(page []*Message) error {
				for _, m := range page {
					if n++; m.Header("n") != strconv.Itoa(n-1) {
						return errors.New("out of order")
					}
				}
				return nil
			})
			if err != nil || n != backlog {
				t.Errorf("browsed %d: %v", n, err)
				return
			}
		}
	})
	for range traffic / 100 {
		f.sendRange(queueAt("busy"), 0, 100, size)
		f.drain(f.queue("busy"), 0, 100)
	}
	done.Store(true)
	browsing.Wait()
	s := f.resources().journal.Stats()
	if written := log.Written(); s.Compactions == 0 || written > 5*(backlog+traffic)*size/2 {
		t.Errorf("%d bytes were written: %+v", written, s)
	}
	f = smallFixture(t, log.Crash())
	f.drain(f.queue("q"), 0, backlog)
}

// Loads race with everything else. Each message is still acknowledged once, or left in one of the two queues.
func TestConcurrentUseOfAPagedQueue(t *testing.T) {
	const count, workers = 1500, 4
	f := smallFixture(t, &journaltest.Log{})
	f.resources().window = 2000
	q := f.queue("q")
	f.sendRange(queueAt("q"), 0, count/2, 100)
	var finished [count]atomic.Int32
	var all sync.WaitGroup
	all.Go(func() {
		for n := count / 2; n < count; n++ {
			m := numbered(queueAt("q"), n, 100)
			m.SetPriority(n % 3)
			if f.Stage(m) != nil {
				t.Error("a send was refused")
			}
		}
	})
	work := func(r *rand.Rand, selector string) (idle bool) {
		got, c := f.take(q, 20, ConsumerOptions{Selector: selecting(t, selector)})
		defer c.Close()
		idle = c.Drain() == 20
		for range r.IntN(len(got) + 1) {
			d := <-got
			if n, _ := strconv.Atoi(d.Message.Header("n")); r.IntN(9) > 0 {
				finished[n].Add(1)
				d.Accept()
			} else {
				d.Reject()
			}
		}
		return idle
	}
	for i := range uint64(workers) {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(i, 0)); !work(r, oneOf(r, "", "", "JMSPriority < 2")); {
				_, _, _ = f.Peek(queueAt("q"), 30)
				_, _ = f.Requeue(queueAt("dead"), RequeueOptions{Limit: 2})
			}
		})
	}
	all.Wait()
	for _, m := range append(q.Browse(), f.queue("dead").Browse()...) {
		n, _ := strconv.Atoi(m.Header("n"))
		finished[n].Add(1)
	}
	for n := range finished {
		if times := finished[n].Load(); times != 1 {
			t.Fatalf("message %d came to its end %d times", n, times)
		}
	}
}

func TestQuotaRefusesUntilSomeIsConsumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quota, size = 2 << 20, 4000
		log := &journaltest.Log{}
		f := smallFixture(t, log)
		f.LimitDisk(quota)
		sent := 0
		for f.post(numbered(queueAt("q"), sent, size)) == nil {
			sent++
		}
		f.fails(f.post(numbered(queueAt("q"), sent, size)), ErrDiskFull)
		if s := f.resources().journal.Stats(); s.LogBytes > quota || s.LogBytes < quota-2*size {
			t.Fatalf("%d sent: %+v", sent, s)
		}
		f.drain(f.queue("q"), 0, 50)
		synctest.Wait()
		f.sendRange(queueAt("q"), sent, sent+20, size)
		f.drain(f.queue("q"), 50, sent+20)
	})
}

func TestLargeBacklogIsDeletedInSteps(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const count = removalBatch + 100
		log := &journaltest.Log{}
		f := restoreFixture(t, log, Settings{})
		f.resources().window = 1
		q := f.subscribe("s", "t")
		employ(t, q, 1) // it takes the first of a group, and the second waits for it alone
		f.sendRange(topicAt("t"), 0, 2, 1, func(m *Message) { m.Group = "g" })
		f.sendRange(topicAt("t"), 2, count, 1)
		synctest.Wait()
		other := employ(t, q, 1)
		synctest.Wait()
		if len(other.has) != 1 || other.has[0].Message.Group != "" {
			t.Fatal("the group did not wait for its consumer")
		}
		before := log.Len()
		q.Delete()
		synctest.Wait()
		if f.Drops.Counts()[drops.Deleted] != count || f.resources().journal.Stats().LiveBytes > 100 {
			t.Errorf("drops %v, %+v", f.Drops.Counts(), f.resources().journal.Stats())
		}
		f = restoreFixture(t, log.CrashAt(before+1), Settings{})
		if f.Stats().Waiting != 0 || f.resources().journal.Stats().LiveBytes > 100 {
			t.Errorf("a crash on the way leaves %+v, %+v", f.Stats(), f.resources().journal.Stats())
		}
	})
}

// A burst may outrun compaction and be refused, but only until that has caught up.
func TestGarbageBehindABacklogLeavesRoomUnderTheQuota(t *testing.T) {
	for _, percent := range []int{50, 60, 75} {
		synctest.Test(t, func(t *testing.T) {
			const quota, size, burst = 1 << 20, 4000, 10
			f := smallFixture(t, &journaltest.Log{})
			f.LimitDisk(quota)
			backlog := quota / size * percent / 100
			f.sendRange(queueAt("q"), 0, backlog, size)
			for range 2 * quota / size / burst {
				for i := range burst {
					if err := f.post(numbered(queueAt("busy"), i, size)); err != nil {
						f.fails(err, ErrDiskFull)
						synctest.Wait()
						f.sendRange(queueAt("busy"), i, i+1, size)
					}
				}
				f.drain(f.queue("busy"), 0, burst)
				synctest.Wait()
			}
			f.drain(f.queue("q"), 0, backlog)
		})
	}
}

func TestExpiredBacklogMakesRoomOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quota, size = 1 << 20, 4000
		f := smallFixture(t, &journaltest.Log{})
		f.LimitDisk(quota)
		f.subscribe("absent", "t")
		var err error
		for err == nil {
			m := numbered(topicAt("t"), 0, size)
			m.Expires = time.Now().Add(5 * time.Second)
			err = f.post(m)
		}
		f.fails(err, ErrDiskFull)
		time.Sleep(6 * time.Second)
		f.sendRange(queueAt("q"), 0, 100, size)
		f.drain(f.queue("q"), 0, 100)
	})
}
