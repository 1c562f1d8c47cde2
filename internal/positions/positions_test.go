package positions

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/runtime/message"
)

func TestASetHasWhatWasAdded(t *testing.T) {
	const size = 60
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var set Set
		added := [size + 8]bool{true}
		for range 25 {
			first := random.Uint64N(size)
			last := first + random.Uint64N(5)
			set.Add(first, last)
			for position := first; position <= last; position++ {
				added[position] = true
			}
			var missing Set
			for from, to := range set.Missing(1, size) {
				missing.Add(from, to)
			}
			union := set.Clone()
			if union.AddAll(set.Missing(1, size)); union.Through() < size || union.Last() != max(size, set.Last()) {
				t.Fatalf("seed %d: %+v with what it lacks is %+v", seed, set, union)
			}
			sent := SetOf(set.Through(), set.RangesFrom(0))
			whole := true
			for position, want := range added {
				whole = whole && want
				if p := uint64(position); sent.Has(p) != want || p >= 1 && p <= size && missing.Has(p) == want {
					t.Fatalf("seed %d: the ranges of %+v are wrong about %d", seed, set, position)
				}
				if set.Has(uint64(position)) != want || whole != (uint64(position) <= set.Through()) {
					t.Fatalf("seed %d: %+v is wrong about %d", seed, set, position)
				}
			}
		}
	}
}

func trackerAt(after uint64) *Tracker {
	var tracker Tracker
	tracker.Reach(1, Place{History: 7, After: after, Ticket: []byte("ticket")})
	return &tracker
}

func TestASubscriberContinuesAtItsFirstGapAndSkipsWhatItHasHandled(t *testing.T) {
	tracker := trackerAt(10)
	tracker.Handled(11)
	tracker.Handled(13)
	if place := tracker.Place(); place.History != 7 || place.After != 11 {
		t.Errorf("its place is %+v", place)
	}
	head := &message.DestinationDelivery{Epoch: 1}
	if !tracker.Begin(head, 12) || tracker.Begin(head, 13) || !tracker.Begin(head, 14) {
		t.Error("it must skip only 13")
	}
	tracker.Reach(2, Place{History: 8, After: 3, Ticket: []byte("other")})
	if !tracker.Begin(&message.DestinationDelivery{Epoch: 2}, 13) {
		t.Error("it has skipped a message of another history")
	}
}

func TestAPlaceIsGivenUpWhenItCouldRepeatAMessage(t *testing.T) {
	afterLoss := &message.DestinationDelivery{Epoch: 1, Revision: 5}
	for name, spoil := range map[string]func(*Tracker){
		"a refusal":                 (*Tracker).Refused,
		"an answer without a place": func(tr *Tracker) { tr.Answered(&message.DestinationAnswer{Epoch: 2}) },
		"a consumer without places": func(tr *Tracker) { tr.NoteEpoch(2) },
		"a warning of a loss":       func(tr *Tracker) { tr.Begin(afterLoss, 20) },
		"too many gaps": func(tr *Tracker) {
			for i := range uint64(maxRanges + 1) {
				tr.Handled(12 + 2*i)
			}
		},
	} {
		tracker := trackerAt(10)
		spoil(tracker)
		if place := tracker.Place(); place != nil {
			t.Errorf("after %s, the place is %+v", name, place)
		}
	}
}
