package engine

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/resolver"
)

// BenchmarkDecisions are messages to one of so many known entities, each time to another, 64 in a Step: posted, decided on, and given to the node's stub
// or to a listener here. All that is allocated, kept and forgotten for them is in it.
func BenchmarkDecisions(b *testing.B) {
	const together = 64
	type place struct {
		address.Address
		hint resolver.Hint
	}
	for _, local := range []bool{false, true} {
		for _, count := range []int{10, 1000, 100_000, 1_000_000} {
			b.Run(fmt.Sprintf("local=%v/%d", local, count), func(b *testing.B) {
				e := assemble(Config{Runtime: self, Wall: 1, Seed: 7, Quiet: true})
				e.numbers.Resolver.Entries = count
				e.resolver = resolver.New(self, nil, false, 7, e.numbers.Resolver)
				e.nodes.open(self.Domain())
				e.Step(1, &StubChanged{Stub: 1, Status: StatusLive}, &EndpointRegistered{Address: here})
				peer := address.MustParse("runtime://" + self.Domain() + "/peer")
				places := make([]place, count)
				for i := range places {
					places[i].Address = address.MustParse(fmt.Sprintf("hyperty://%s/%032x", self.Domain(), i))
				}
				before := heap()
				for i := range places {
					if local {
						e.resolver.Listen(places[i].Address)
					} else {
						e.resolver.Remember(places[i].Address, 200, peer, false)
					}
				}
				entry := float64(heap()-before) / float64(count)
				chance, msg := random.New(3), uint64(0)
				posted, events := make([]MessagePosted, together), make([]Event, together)
				for i := range posted {
					posted[i] = MessagePosted{From: here, Size: 100}
					events[i] = &posted[i]
				}
				step := func(to func(i int) *place) {
					for i := range posted {
						p := to(i)
						msg++
						posted[i].Msg, posted[i].To, posted[i].Hint = msg, p.Address, &p.hint
					}
					var taken []Event
					left := 0
					for _, x := range e.Step(1, events...) {
						switch x := x.(type) {
						case *Forward:
							left++
						case *Deliver:
							left++
							taken = append(taken, &DeliveryTaken{Delivery: x.Delivery})
						}
					}
					if left != together {
						b.Fatalf("%d of %d left", left, together)
					}
					if len(taken) > 0 {
						e.Step(1, taken...)
					}
				}
				for at := 0; at < count; at += together { // as it is when they have been sent to before
					step(func(i int) *place { return &places[(at+i)%count] })
				}
				b.ReportAllocs()
				for b.Loop() {
					step(func(int) *place { return &places[chance.Below(uint64(count))] })
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*together), "ns/message")
				if count >= 1000 { // else the tables' first pages count
					b.ReportMetric(entry, "B/entry")
				}
			})
		}
	}
}

func heap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
