package roomlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

var (
	forever = destinations.RoomLog{MaxBytes: 64 << 20}
	eager   = Policy{Idle: time.Second}
)

// offloading runs a test in a bubble, on a node whose logs leave the journal.
func offloading(t *testing.T, policy Policy, r destinations.RoomLog, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, start(t, &journaltest.Log{Slack: 1 << 20}, always(r), offloadTo(&blobtest.Stream{}, policy)).run())
	})
}

// after lets time pass, and checks how many logs are offloaded then.
func (n *node) after(d time.Duration, offloaded int) {
	n.t.Helper()
	time.Sleep(d)
	if synctest.Wait(); n.Stats().Offloaded != offloaded {
		n.t.Fatalf("after %v: %+v, want %d offloaded", d, n.Stats(), offloaded)
	}
}

func (n *node) holds(room string, entries ...string) {
	n.t.Helper()
	if got := n.read(room).entries; !slices.Equal(got, entries) {
		n.t.Fatalf("%s has %.20q, want %.20q", room, got, entries)
	}
}

func (n *node) tryAgain(stream *blobtest.Stream) (*node, error) {
	return tryStart(n.t, n.disk.Crash(), n.retention, offloadTo(stream, eager))
}

func silence(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestLogsLeaveOnceTheyTakeEnoughRoom(t *testing.T) {
	offloading(t, Policy{Idle: DefaultPolicy.Idle, Threshold: 64 << 10}, forever, func(t *testing.T, n *node) {
		check(t, n.append("old", 1, 1, "x"))
		n.after(time.Hour, 0)
		check(t, n.append("large", 1, 1, strings.Repeat("x", 64<<10)))
		n.after(2*time.Second, 1)
		n.after(11*time.Second, 2)
		check(t, n.append("new", 1, 1, "x"))
		n.after(9*time.Minute, 2)
		n.holds("new", "x")
		n.after(9*time.Minute, 2)
		n.after(2*time.Minute, 3)
	})
}

func TestLogsLeaveAtOnceWhenMemoryIsShort(t *testing.T) {
	offloading(t, DefaultPolicy, forever, func(t *testing.T, n *node) {
		n.budget.SetLimit(1 << 20)
		for i := range 50 {
			check(t, n.append(fmt.Sprint(i), 1, 1, "x"))
		}
		n.after(time.Minute, 0)
		n.budget.Charge(budget.Messages, 600<<10) // a backlog
		n.after(time.Second, 50)
		n.budget.Release(budget.Messages, 600<<10)
		told := 0
		for i := 50; i < 2000; i++ {
			if time.Sleep(time.Millisecond); i == 1000 { // the disk becomes slower than the writers
				n.stream.SetFault(func(context.Context, string) error { return sleepFor(20 * time.Millisecond) })
			}
			for err := n.append(fmt.Sprint(i), 1, 1, "x"); err != nil; err = n.append(fmt.Sprint(i), 1, 1, "x") {
				fails(t, err, ErrFreeing)
				told++
				time.Sleep(10 * time.Millisecond)
			}
		}
		if n.stream.SetFault(nil); told == 0 || n.Stats().Logs != 2000 {
			t.Errorf("%d times told to try again, %+v", told, n.Stats())
		}
		time.Sleep(time.Second)
	})
}

func sleepFor(d time.Duration) error {
	time.Sleep(d)
	return nil
}

func TestTheBudgetCoversAnOffloadedLog(t *testing.T) {
	const count = 5000
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		for i := range count {
			check(t, n.append(fmt.Sprint("documents.", i*7919%count, ".yjs"), randomID(), 1, "x"))
		}
		n.after(time.Minute, count)
		charged, before := int(n.budget.Used())/count, heap()
		for room := range n.rooms("", "") {
			n.mu.Lock()
			n.journal.Delete(n.index.find(room).summary)
			n.index.remove(room)
			n.mu.Unlock()
		}
		n.disk.Pause() // what it has stored is not the node's memory
		if taken := (before - heap()) / count; charged >= 500 || taken > charged || taken < charged/3 {
			t.Errorf("a log is charged %d bytes, and takes %d", charged, taken)
		}
	})
}

func TestAnOffloadedLogLooksTheSame(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		large := strings.Repeat("0123456789", 150_000)
		check(t, n.append("r", 1, 1, "a"))
		q := roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end, Snapshot: 7}
		for range 2 {
			_, err := n.sendPart(&q, large)
			check(t, err)
		}
		check(t, n.append("r", 2, 1, "b", large))
		_, err := n.DeletePermanently("gone", "bob")
		check(t, err)
		look := func() string {
			info, err := n.Info(&roomwire.LogRequest{Room: "r"})
			v, stats := n.read("r"), n.Stats()
			whole := v.snapshot == large && slices.Equal(v.entries, []string{"b", large})
			return fmt.Sprint(info, err, whole, v.start, v.end,
				stats.Logs, stats.Bytes, n.storage.admission.Quotas.Totals(), n.Opens("r", ""))
		}
		before := look()
		n.after(time.Minute, 1)
		if got := slices.Collect(n.List("", "", nil)); len(got) != 1 || got[0].Entries != 2 || n.Counters().Loads > 0 {
			t.Errorf("the list is %+v after %+v", got, n.Counters())
		}
		for _, next := range []func() *node{
			func() *node { return n },
			func() *node { return start(t, n.disk.Crash(), n.retention, offloadTo(n.stream.Crash(), eager)).run() },
			func() *node { return start(t, exported(t, n.disk.Crash(), n.stream), n.retention) },
		} {
			if n = next(); look() != before {
				t.Errorf("it looks like\n%s\nand before like\n%s", look(), before)
			}
			fails(t, n.append("gone", 1, 1, "x"), ErrDeleted)
			check(t, n.append("r", 1, 1, "a repeat of the writer whose entry is gone"))
		}
	})
}

func TestPositionsSurviveManyMoves(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		check(t, n.append("r", 1, 1, "x"))
		first := n.read("r").end
		for i := range uint64(5) {
			n.after(3*time.Second, 1)
			check(t, n.append("r", 1, 2+i, "x"))
		}
		if last := n.read("r").end; last.Run != first.Run { // a log remembers only so many runs
			t.Errorf("the run has changed from %v to %v", first, last)
		}
	})
}

func TestRetentionOfOffloadedLogs(t *testing.T) {
	trimmed := destinations.RoomLog{MaxBytes: 1 << 20, MaxAge: 10 * time.Hour, Trim: true}
	offloading(t, eager, trimmed, func(t *testing.T, n *node) {
		var deleted atomic.Int64
		n.OnChange(func(_ string, gone bool) { deleted.Add(map[bool]int64{true: 1}[gone]) })
		whole := roomwire.LogRequest{Room: "whole", Writer: 1, First: 1, Whole: true}
		_, err := n.Append(&whole, "bob", body([]string{"x"}))
		check(t, err)
		entry := strings.Repeat("x", 1000)
		for i := range uint64(4) {
			check(t, n.append("chat", 1, 1+i, entry))
			n.after(time.Hour, 2)
		}
		n.disk.Full.Store(true)
		size, one := n.Stats().BlobBytes, len(body([]string{entry}))+blockOverhead
		n.after(6*time.Hour+2*time.Minute, 1)
		want := map[journal.QuotaKey]int{{User: "alice"}: 3 * one}
		if got := n.storage.admission.Quotas.Totals(); !maps.Equal(got, want) || deleted.Load() != 1 {
			t.Errorf("the quotas are %v after %d deletions, want %v", got, deleted.Load(), want)
		}
		restarted, err := n.tryAgain(n.stream.Crash())
		check(t, err)
		restarted.holds("chat", entry, entry, entry)
		n.disk.Full.Store(false)
		if n.after(2*time.Hour, 1); n.Stats().BlobBytes > size/3 {
			t.Errorf("one entry of four takes %d bytes of %d", n.Stats().BlobBytes, size)
		}
		n.holds("chat", entry)
		n.after(2*time.Hour, 1)
		n.holds("chat")
		check(t, n.append("chat", 1, 4, "a repeat"))
		n.holds("chat")
		n.checkEmpty("chat")
	})
}

func TestOffloadedLogsOnAFullDisk(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		entry := strings.Repeat("x", 100<<10)
		n.journal.SetQuota(450 << 10)
		for _, room := range []string{"a", "b", "c"} {
			check(t, n.append(room, 1, 1, entry))
			time.Sleep(time.Minute)
		}
		n.after(0, 3)
		fails(t, n.append("d", 1, 1, entry, entry), ErrDiskFull)
		n.journal.SetQuota(350 << 10)
		check(t, n.append("a", 1, 2, "there is room for this, though not for a second copy"))
		n.after(time.Minute, 2)

		n.disk.Full.Store(true)
		fails(t, n.append("b", 1, 2, "x"), ErrDiskFull)
		n.holds("b", entry)
		q := roomwire.LogRequest{Room: "b", LogPosition: n.read("b").end, Snapshot: 1}
		if replaced, err := n.sendPart(&q, "small"); !replaced {
			t.Errorf("a smaller snapshot is refused: %v", err)
		}
		n.checkEmpty("a", "b", "c")
	})
}

func TestLogReturnsNearTheQuotaWhileItsCopyIsWritten(t *testing.T) {
	policy := eager
	policy.Observe = func(stage Stage) {
		if stage == StageCopying {
			synctest.Wait() // the writer takes the copy before the append goes on
		}
	}
	offloading(t, policy, forever, func(t *testing.T, n *node) {
		check(t, n.append("r", 1, 1, strings.Repeat("x", 100<<10)))
		n.after(time.Minute, 1)
		n.journal.SetQuota(150 << 10)
		resume := n.disk.Pause()
		defer resume()
		check(t, n.append("r", 1, 2, "x"))
	})
}

func TestLogsStayWhileTheyCannotLeave(t *testing.T) {
	refuse := func(kind string) blobtest.Fault {
		return func(_ context.Context, request string) error {
			return map[bool]error{true: errors.New("no room")}[request == kind]
		}
	}
	for name, fault := range map[string]blobtest.Fault{
		"no stream": refuse("create"), "full": refuse("put"), "no answer": refuse("stored"), "silent": silence,
	} {
		t.Run(name, func(t *testing.T) {
			offloading(t, eager, forever, func(t *testing.T, n *node) {
				n.stream.SetFault(fault)
				check(t, n.append("r", 1, 1, "a"))
				n.after(10*time.Minute, 0)
				check(t, n.append("r", 1, 2, "b"))
				if n.Counters().Failures == 0 {
					t.Errorf("got %+v", n.Counters())
				}
				n.stream.SetFault(nil)
				n.after(2*time.Minute, 1)
				n.holds("r", "a", "b")
				n.checkEmpty("r")
			})
		})
	}
}

func TestASilentStreamHoldsUpOnlyOffloadedLogs(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		check(t, errors.Join(n.append("closed", 1, 1, "a"), n.append("deleted", 1, 1, "a")))
		n.after(time.Minute, 2)
		n.stream.SetFault(silence)
		result := make(chan error)
		go func() { result <- n.append("closed", 1, 2, "b") }()
		synctest.Wait()
		began := time.Now()
		check(t, n.append("new", 1, 1, "a"))
		if !n.Delete(&roomwire.LogRequest{Room: "deleted"}).Deleted || time.Since(began) > 0 {
			t.Errorf("other logs waited %v", time.Since(began))
		}
		fails(t, <-result, ErrUnavailable)
		silent := n.stream.Crash()
		silent.SetFault(silence)
		_, err := n.tryAgain(silent)
		check(t, err)
		n.stream.SetFault(nil)
		check(t, n.append("closed", 1, 2, "b"))
		n.holds("closed", "a", "b")
		n.checkEmpty("closed", "new")
	})
}

func TestLossOfOffloadedLogsIsNoticed(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		check(t, n.append("a", 1, 1, "x"))
		n.after(time.Minute, 1)
		check(t, n.append("b", 1, 1, "x"))
		n.after(time.Minute, 2)
		other, err := n.stream.Get(t.Context(), 2)
		check(t, err)
		n.stream.Damage(1, other)
		_, err = n.tryRead("a", roomwire.LogPosition{})
		fails(t, err, ErrDamaged)
		fails(t, n.append("a", 1, 2, "x"), ErrDamaged)
		n.after(time.Minute, 2)
		n.holds("b", "x")

		n.stream.Damage(2, nil)
		n.after(2*time.Minute, 2)
		check(t, n.journal.Err())
		if missing := n.Stats().MissingParts; missing != 1 {
			t.Errorf("%d parts are missing", missing)
		}
	})
}

func TestALogThatAReadFoundDamagedCountsUntilItIsWholeOrDeleted(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		expectMissing := func(want int) {
			t.Helper()
			if missing := n.Stats().MissingParts; missing != want {
				t.Fatalf("%d parts are missing, want %d", missing, want)
			}
		}
		check(t, n.append("a", 1, 1, "x"))
		n.after(time.Minute, 1)
		whole, err := n.stream.Get(t.Context(), 1)
		check(t, err)
		damageAndRead := func() {
			n.stream.Damage(1, []byte("other bytes"))
			_, err := n.tryRead("a", roomwire.LogPosition{})
			fails(t, err, ErrDamaged)
			n.after(2*time.Minute, 1)
			expectMissing(1)
		}

		damageAndRead()
		n.stream.Damage(1, whole)
		n.after(2*time.Minute, 1)
		expectMissing(0)

		damageAndRead()
		n.Delete(&roomwire.LogRequest{Room: "a"})
		expectMissing(0)
	})
}

// A log that is offloaded after a loss must not get the lost one's place, which deleting the lost one frees.
func TestALostEndOfTheStreamCostsOnlyItsLogs(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		check(t, n.append("kept", 1, 1, "x"))
		n.after(time.Minute, 1)
		older := n.stream.Crash()
		check(t, n.append("lost", 1, 1, "y"))
		n.after(time.Minute, 2)

		next := start(t, n.disk.Crash(), n.retention, offloadTo(older, eager)).run()
		check(t, next.append("new", 1, 1, "z"))
		next.after(time.Minute, 3)
		_, err := next.tryRead("lost", roomwire.LogPosition{})
		fails(t, err, ErrDamaged)
		next.Delete(&roomwire.LogRequest{Room: "lost"})
		next.after(time.Hour, 2)
		next.holds("kept", "x")
		next.holds("new", "z")
	})
}

func TestAFormerOwnerDeletesNothing(t *testing.T) {
	offloading(t, eager, forever, func(t *testing.T, n *node) {
		check(t, n.append("a", 1, 1, "x"))
		n.after(time.Minute, 1)
		next := start(t, n.disk.Crash(), n.retention, offloadTo(n.stream, eager)).run()
		n.disk.Pause() // its writes no longer succeed
		n.Delete(&roomwire.LogRequest{Room: "a"})
		check(t, next.append("b", 1, 1, "y"))
		next.after(time.Hour, 2)
		next.holds("a", "x")
		next.holds("b", "y")
	})
}
