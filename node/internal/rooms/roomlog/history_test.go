package roomlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func (n *node) erase(q roomwire.LogRequest, by Eraser) int {
	n.t.Helper()
	q.Room = "chat"
	a, err := n.Erase(n.t.Context(), &q, by, nil)
	check(n.t, err)
	return a.Erased
}

// readReleased makes one request of a reader up to 0.5.0, and returns its position afterwards and the log's end.
func (n *node) readReleased(at roomwire.LogPosition) (next roomwire.LogPosition, end uint64) {
	n.t.Helper()
	a, payload, err := n.Read(&roomwire.LogRequest{Do: roomwire.LogRead, Room: "chat", LogPosition: at}, unlimited)
	check(n.t, err)
	batches, err := roomwire.ReadLogBatches(payload)
	check(n.t, err)
	for _, b := range batches {
		count, _ := b.Count()
		a.Index += count
	}
	return a.LogPosition, a.End
}

func TestAReleasedReaderGetsCurrentAfterAnErasureAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &journaltest.Log{}, roomy)
		check(t, n.append("chat", 1, 1, "a", "b", "c", "d"))
		n.erase(roomwire.LogRequest{Writer: 1, First: 2}, Eraser{User: "alice"})
		at, goal := n.readReleased(roomwire.LogPosition{})
		n.erase(roomwire.LogRequest{Writer: 1, First: 4}, Eraser{User: "alice"})
		n = n.restart()
		for requests := 0; at.Index < goal; requests++ {
			if requests > maxRepeats+1 {
				t.Fatalf("the reader is stuck at %d of %d", at.Index, goal)
			}
			at, _ = n.readReleased(at)
		}
		check(t, n.append("chat", 1, 5, "e"))
		if next, end := n.readReleased(at); next.Index != at.Index+1 || end != next.Index {
			t.Errorf("after %d, the reader is at %d of %d", at.Index, next.Index, end)
		}
	})
}

func TestAReleasedReaderThatPollsGetsNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, nil, roomy)
		check(t, n.append("chat", 1, 1, "a", "b"))
		n.erase(roomwire.LogRequest{Writer: 1, First: 2}, Eraser{User: "alice"})
		var at roomwire.LogPosition
		for range 3 * maxRepeats {
			at, _ = n.readReleased(at)
			time.Sleep(repeatTime + time.Millisecond)
		}
		if at.Index != 1 {
			t.Errorf("the reader is at %d", at.Index)
		}
	})
}

// startLong returns a node whose log takes a search three steps. Alice has the odd numbers, and Bob the even ones.
func startLong(t *testing.T) (n *node, count uint64) {
	n = start(t, nil, roomy)
	count = 2*searchStep + 2
	for number := uint64(1); number <= count; number++ {
		check(t, n.appendAs(userOf(number), "chat", 1, number, "line"))
	}
	return n, count
}

func TestFindingAndErasingReachEachStepOfASearch(t *testing.T) {
	n, count := startLong(t)
	numbers := []uint64{1, searchStep, searchStep + 1, count}
	for _, number := range numbers {
		q := roomwire.LogRequest{Do: roomwire.LogFind, Room: "chat", Writer: 1, First: number}
		a, payload, err := n.Read(&q, unlimited)
		check(t, err)
		records, err := roomwire.ReadLogRecords(payload, a.Version)
		if err != nil || len(records) != 1 || records[0].First != number {
			t.Errorf("found %+v for %d: %v", records, number, err)
		}
		if erased := n.erase(q, Eraser{User: userOf(number)}); erased != 1 {
			t.Errorf("erased %d for %d", erased, number)
		}
	}
	want := (int(count) - len(numbers)) / 2
	if erased := n.erase(roomwire.LogRequest{User: "bob"}, Eraser{Manages: true}); erased != want {
		t.Errorf("erased %d of Bob's entries, want %d", erased, want)
	}
}

func TestASearchSeesChangesBetweenItsSteps(t *testing.T) {
	n, count := startLong(t)
	steps := 0
	x := search{limit: 3, matches: func(b *batch) bool { return b.first == 1 || b.first == count }}
	x.open = func() (*log, error) {
		steps++
		if steps == 2 {
			n.log("chat").cut(1)
		}
		return n.log("chat"), nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, found, err := x.run(&n.mu); err != nil || steps != 3 || len(found) != 1 || found[0].first != count {
		t.Errorf("found %+v in %d steps: %v", found, steps, err)
	}
}
