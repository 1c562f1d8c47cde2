package session

import (
	"testing"

	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// A listener has a message in hand when its program dies, and nobody listens in the next life: its sender is not told that it was handed to nobody.
func TestRefusedAfterAListenerHadIt(t *testing.T) {
	p := newPair(t)
	p.arrive = func(*Table, *Arrived) {}
	p.post(0, 1, 100)
	p.until(p.now + 500)
	if len(p.got[1]) != 1 {
		t.Fatalf("%d messages came", len(p.got[1]))
	}
	w, wall := snapshot.Writer(), 1_700_000_000_000+p.now
	p.sides[1].Snapshot(w)
	next := New(p.urls[1], wall, random.New(3), DefaultNumbers())
	r := snapshot.Reader(w.Bytes())
	next.Snapshot(r)
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	p.sides[1] = next
	next.Advance(p.now)
	next.Restored(wall, func(stub uint64) uint64 { return stub })
	next.RelayOpened(relayStub)
	next.HandleNamed(relayStub, 5, p.urls[0])
	p.arrive = func(s *Table, a *Arrived) { s.Refuse(a.Receipt, RefuseNoListener) }
	p.run(1)
	p.until(p.now + 5000)
	p.post(0, 2, 100)
	p.until(p.now + 5000)
	for msg, maybe := range map[uint64]bool{1: true, 2: false} {
		if s := p.settled[0][msg]; s.Outcome != PeerNoListener || s.Maybe != maybe {
			t.Errorf("message %d: %+v", msg, s)
		}
	}
}
