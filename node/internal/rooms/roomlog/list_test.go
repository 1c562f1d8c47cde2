package roomlog

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
)

func TestListingAgreesWithASortedSet(t *testing.T) {
	n, random := start(t, nil, always(destinations.RoomLog{MaxBytes: 1 << 20})), rand.New(rand.NewPCG(1, 0))
	rooms, name := map[string]bool{}, func() string { return fmt.Sprint(random.IntN(3), ".", random.IntN(900)) }
	for step := range 12_000 {
		if room := name(); random.IntN(4000) < step-4000 { // it grows, and then empties
			n.Delete(&roomwire.LogRequest{Room: room})
			delete(rooms, room)
		} else {
			check(t, n.append(room, 1, 1, "x"))
			rooms[room] = true
		}
		if step%100 != 0 {
			continue
		}
		prefix, after := name()[:random.IntN(4)], name()[:random.IntN(4)]
		match := func(room string) bool { return !strings.HasSuffix(room, "7") }
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(rooms)), func(room string) bool {
			return !strings.HasPrefix(room, prefix) || room <= after || !match(room)
		})
		var got []string
		for d := range n.List(prefix, after, match) {
			got = append(got, d.Room)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("prefix %q after %q: got %v, want %v", prefix, after, got, want)
		}
	}
}

func TestChangesAreReported(t *testing.T) {
	n := start(t, nil, always(destinations.RoomLog{MaxBytes: 1 << 20}))
	var got []string
	n.OnChange(func(room string, deleted bool) { got = append(got, fmt.Sprint(room, " ", deleted)) })
	check(t, n.append("a", 1, 1, "x"))
	check(t, n.append("a", 1, 1, "x")) // a repeat
	for id, rewrite := range []bool{false, true} {
		q := roomwire.LogRequest{Room: "a", LogPosition: n.read("a").end, Snapshot: uint64(id + 1), Rewrite: rewrite}
		_, err := n.sendPart(&q, "state")
		check(t, err)
	}
	_, err := n.DeletePermanently("a", "alice")
	check(t, err)
	n.AllowReuse("a")
	if want := []string{"a false", "a false", "a true"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnnumberedAppendsShareAWriter(t *testing.T) {
	n := start(t, nil, always(destinations.RoomLog{MaxBytes: 1 << 20}))
	for _, entries := range [][]string{{"a", "b"}, {"c"}} {
		_, _, err := n.AppendUnnumbered(roomwire.LogRequest{Room: "r"}, "alice", body(entries))
		check(t, err)
	}
	if got := n.read("r").entries; !slices.Equal(got, []string{"a", "b", "c"}) || len(n.log("r").writers) != 1 {
		t.Errorf("got %q from %d writers", got, len(n.log("r").writers))
	}
}
