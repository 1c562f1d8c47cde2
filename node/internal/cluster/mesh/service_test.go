package mesh

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// settled is longer than any hold.
const settled = (maxHold + 5) * timeout

func (w *network) setLink(from, to *testNode, up bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut == nil {
		w.cut = map[[2]*testNode]bool{}
	}
	w.cut[[2]*testNode{from, to}] = !up
}

func (w *network) setBoth(a, b *testNode, up bool) {
	w.setLink(a, b, up)
	w.setLink(b, a, up)
}

func (w *network) linked(a, b *testNode) bool {
	return !w.cut[[2]*testNode{a, b}] && !w.cut[[2]*testNode{b, a}]
}

// connected reports whether the links join all nodes. Otherwise it is for the quorum to decide.
func (w *network) connected() bool {
	reached := slices.Clone(w.nodes[:1])
	for i := 0; i < len(reached); i++ {
		for _, n := range w.nodes {
			if w.linked(reached[i], n) && !slices.Contains(reached, n) {
				reached = append(reached, n)
			}
		}
	}
	return len(reached) == len(w.nodes)
}

func (w *network) inService() []*testNode {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *testNode) bool { return n.Ready() != nil })
}

func (w *network) reachesAll(n *testNode, others []*testNode) bool {
	return !slices.ContainsFunc(others, func(other *testNode) bool { return !w.linked(n, other) })
}

func (w *network) sheds() (count int32) {
	for _, n := range w.nodes {
		count += n.sheds.Load()
	}
	return count
}

// shuffleLinks cuts some links, one way or both, and mends the others.
func (w *network) shuffleLinks(random *rand.Rand) {
	for done := false; !done; done = w.connected() {
		share := random.Float64() * 0.6
		for i, a := range w.nodes {
			for _, b := range w.nodes[:i] {
				ways := 0
				if random.Float64() < share {
					ways = 1 + random.IntN(3)
				}
				w.setLink(a, b, ways&1 == 0)
				w.setLink(b, a, ways&2 == 0)
			}
		}
	}
}

func (w *network) checkService(t *testing.T) {
	t.Helper()
	time.Sleep(4 * timeout)
	in := w.inService()
	for _, n := range in {
		if !w.reachesAll(n, in) {
			t.Fatalf("node %d is in service without a link to another that is", slices.Index(w.nodes, n))
		}
	}
	sheds := w.sheds()
	time.Sleep(settled)
	if w.sheds() != sheds {
		t.Fatal("a node left service although the links had not changed")
	}
	in = w.inService()
	for i, n := range w.nodes {
		if w.reachesAll(n, in) != slices.Contains(in, n) {
			t.Fatalf("node %d: reaches all in service: %v, but is ready: %v", i, w.reachesAll(n, in), n.Ready())
		}
		err := n.Ready()
		if err != nil && (!errors.Is(err, ErrAside) || n.sheds.Load() == 0 || n.Stats().Unreachable == 0) {
			t.Fatalf("node %d is out of service with %q, %d sheds and %+v", i, err, n.sheds.Load(), n.Stats())
		}
	}
	for key := range 20 {
		var own []*testNode
		for _, n := range in {
			if n.Assignee(fmt.Sprint(key)) == nil {
				own = append(own, n)
			}
		}
		if len(own) != 1 {
			t.Fatalf("key %d has %d assignees in service", key, len(own))
		}
	}
}

// Whatever happens to the links, the nodes in service soon all reach each other, and stay. All serve that can.
func TestNodesInServiceReachEachOther(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var w network
				random := rand.New(rand.NewPCG(seed, 0))
				for range 3 + random.IntN(4) {
					w.start(t, timeout, func(n *testNode) {
						n.id = random.Uint64()
						n.links.own.id = n.id
					})
				}
				w.nodes[0].SetOwner(true)
				for range 3 {
					for range random.IntN(3) { // before the nodes have settled
						w.shuffleLinks(random)
						time.Sleep(time.Duration(random.Int64N(int64(3 * timeout))))
					}
					w.shuffleLinks(random)
					w.checkService(t)
				}
			})
		})
	}
}

func TestQueueOwnerStaysInService(t *testing.T) {
	for range 8 { // the IDs are random
		threeNodes(t, func(t *testing.T, a, b, c *testNode) {
			a.SetOwner(true)
			time.Sleep(timeout)
			a.network.setBoth(a, b, false)
			time.Sleep(2 * timeout)
			a.expect(t, "nodes=2 ready=true sheds=0")
			b.expect(t, "nodes=2 ready=false sheds=1")
			c.expect(t, "nodes=3 ready=true sheds=0")
			if view := b.View(); view.Eligible || !view.Unfit {
				t.Errorf("the owner sees %+v, and the other %+v", a.View(), view)
			}
		})
	}
}

func TestFlappingLinkMovesClientsOnce(t *testing.T) {
	for _, up := range []time.Duration{timeout / 2, 2 * timeout, 4 * timeout} {
		threeNodes(t, func(t *testing.T, a, b, _ *testNode) {
			w := a.network
			for range 10 {
				w.setBoth(a, b, false)
				time.Sleep(2 * timeout)
				w.setBoth(a, b, true)
				time.Sleep(up)
			}
			time.Sleep(settled)
			if w.sheds() != 1 || len(w.inService()) != 3 {
				t.Errorf("up for %v: %d sheds, and %d nodes in service", up, w.sheds(), len(w.inService()))
			}
		})
	}
}

func TestSlowlyFlappingLinkLengthensTheHold(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, _ *testNode) {
		w := a.network
		a.SetOwner(true)
		for range 10 {
			w.setBoth(a, b, false)
			time.Sleep(2 * timeout)
			w.setBoth(a, b, true)
			time.Sleep(7 * timeout)
		}
		b.expect(t, "nodes=3 ready=false sheds=2")
	})
}

// The others notice a crash at different times, which must not look like a broken link.
func TestCrashTakesNoOtherNodeOutOfService(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, c *testNode) {
		a.SetOwner(true)
		c.mu.Lock() // c is too busy to notice
		a.offline.Store(true)
		c.peers[a.id].silent = -c.limit() * 3 / 4
		c.mu.Unlock()
		time.Sleep(settled)
		b.expect(t, "nodes=2 ready=true sheds=0")
		c.expect(t, "nodes=2 ready=true sheds=0")
	})
}

func TestNodeThatStartsWithoutALinkDisplacesNobody(t *testing.T) {
	for range 8 {
		synctest.Test(t, func(t *testing.T) {
			var w network
			a, _ := w.start(t, timeout), w.start(t, timeout)
			late := w.start(t, timeout, func(n *testNode) { w.setBoth(a, n, false) })
			if !errors.Is(late.Ready(), ErrAside) {
				t.Errorf("it started with %v", late.Ready())
			}
			time.Sleep(settled)
			a.expect(t, "nodes=2 ready=true sheds=0")
			w.setBoth(a, late, true)
			time.Sleep(timeout)
			late.expect(t, "nodes=3 ready=true sheds=1")
		})
	}
}

func TestNodeStandsAsideForAHiddenOne(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, _, _ *testNode) {
		a.SetHidden("the member x")
		time.Sleep(timeout)
		if got, want := fmt.Sprint(a.Ready()), "this node stands aside: it has no link to the member x"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		a.SetHidden("")
		time.Sleep(settled)
		a.expect(t, "nodes=3 ready=true sheds=1")
	})
}

func TestViewIsUndecidedUntilOneEndStandsAside(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, c *testNode) {
		a.SetOwner(true)
		time.Sleep(timeout)
		a.network.setBoth(a, b, false)
		for !b.Aside() {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			if lost := len(a.Peers()) == 1; a.View().Undecided != lost && !b.Aside() {
				t.Fatalf("the owner has %d peers, and sees %+v", len(a.Peers()), a.View())
			}
		}
		time.Sleep(2 * maxTick)
		if a.View().Undecided || c.View().Undecided {
			t.Errorf("the nodes in service see %+v and %+v", a.View(), c.View())
		}
	})
}

func TestShutdownLeavesNothingUndecided(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, c *testNode) {
		time.Sleep(timeout)
		a.network.setLink(b, c, false) // c misses the goodbye, and goes on listing b
		b.Close()
		time.Sleep(2 * maxTick)
		if view := a.View(); view.Undecided || len(view.Nodes) != 3 {
			t.Errorf("got %+v, want a decided view that still has the node", view)
		}
	})
}
