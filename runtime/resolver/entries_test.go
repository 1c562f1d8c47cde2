package resolver

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

// A hint leads to the entry that it was of, and to none that has its number later.
func TestHint(t *testing.T) {
	numbers := DefaultNumbers()
	numbers.Entries = 2
	self, from := address.MustParse("runtime://a.example/r1"), address.MustParse("hyperty://a.example/alice")
	r := New(self, nil, true, 1, numbers)
	r.Listen(from)
	peers := []address.Address{address.MustParse("runtime://a.example/r2"), address.MustParse("runtime://a.example/r3")}
	hints := map[address.Address]*Hint{}
	for i := range 100 {
		to := address.MustParse(fmt.Sprint("hyperty://a.example/", i*i%7))
		if hints[to] == nil {
			hints[to] = new(Hint)
		}
		found := r.Route(from, to, false, false, hints[to]).Peer
		if known, _ := r.Known(to); known.Runtime != found {
			t.Fatalf("step %d: %v is at %v, and is sent to at %v", i, to, known.Runtime, found)
		}
		r.Remember(to, 200, peers[i%2], true)
	}
}

// With most entries there are, one more costs no more than before: the one that was not used for the longest time goes.
func TestTheOldestEntryGoes(t *testing.T) {
	numbers := DefaultNumbers()
	numbers.Entries = 3
	r := New(address.MustParse("runtime://a.example/r1"), nil, true, 1, numbers)
	at := func(name string) address.Address { return address.MustParse("hyperty://a.example/" + name) }
	peer := address.MustParse("runtime://a.example/r2")
	for _, name := range []string{"a", "b", "c"} {
		r.Remember(at(name), 200, peer, true)
	}
	r.Advance(20_000)
	r.Known(at("a"))
	r.Remember(at("d"), 404, address.Address{}, false)
	for name, there := range map[string]bool{"a": true, "b": false, "c": true, "d": true} {
		if e := r.Stale(at(name)); (e != Entry{}) != there {
			t.Errorf("%s: %+v", name, e)
		}
	}
	for _, name := range []string{"a", "c", "d"} {
		r.Forget(at(name))
	}
	if r.entries.names.Len() != 0 || r.entries.newest != 0 || r.entries.oldest != 0 || len(r.entries.runtimes.numbers) != 0 {
		t.Errorf("something is left: %+v", r.entries)
	}
}

func TestEntriesOfPastNamesAreRemoved(t *testing.T) {
	peer := address.MustParse("runtime://d/peer")
	services := address.MustParse("hyperty://d/" + servicesName)
	r := New(address.MustParse("runtime://d/self"), nil, false, 1, DefaultNumbers())
	r.Remember(services, 200, peer, true)
	for second := range uint64(5000) {
		r.Advance(1000 * second)
		r.Remember(address.MustParse(fmt.Sprint("hyperty://d/n", second)), 200, peer, true)
	}
	if _, known := r.Known(services); !known || r.entries.names.Len() != 602 {
		t.Errorf("%d entries, want those of ten minutes and that of the services", r.entries.names.Len())
	}
}
