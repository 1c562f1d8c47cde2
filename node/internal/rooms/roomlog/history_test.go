package roomlog

import (
	"testing"
	"testing/synctest"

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

// The readers of release 0.5.0 counted only the entries that they got, and the node added the rest to the run.
func TestAPositionThatWasSavedShiftedContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &journaltest.Log{}, roomy)
		check(t, n.append("chat", 1, 1, "a", "b", "c", "d"))
		n.erase(roomwire.LogRequest{Writer: 1, First: 2}, Eraser{User: "alice"})
		q := roomwire.LogRequest{Do: roomwire.LogRead, Room: "chat"}
		a, _, err := n.Read(&q, unlimited)
		check(t, err)
		q.LogPosition = roomwire.LogPosition{Run: a.Run + 1, Index: 2} // after "a" and "c"
		a, payload, err := n.Read(&q, unlimited)
		check(t, err)
		records, err := roomwire.ReadLogRecords(payload)
		check(t, err)
		if a.LogPosition != q.LogPosition || len(records) == 0 || records[0].First != 4 {
			t.Errorf("got %+v at %+v", records, a.LogPosition)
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
		_, payload, err := n.Read(&q, unlimited)
		check(t, err)
		records, err := roomwire.ReadLogRecords(payload)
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
