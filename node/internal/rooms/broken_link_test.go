package rooms_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/rooms"
)

// inShiftedCluster runs a test for each seed, in a cluster of three whose timers are shifted against each other.
func inShiftedCluster(t *testing.T, reroutes bool, test func(*testing.T, *virtualCluster, *rand.Rand)) {
	for seed := range tier.EachSeed(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				c := startVirtualCluster(t, 1, func(c *virtualCluster) { c.reroutes = reroutes })
				for range 2 {
					time.Sleep(randomUpTo(random, time.Second))
					c.add()
				}
				c.awaitBalance()
				time.Sleep(meshTimeout + randomUpTo(random, time.Second))
				test(t, c, random)
			})
		})
	}
}

func randomUpTo(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
}

// breakLink drops the packets between two nodes, in one direction or both.
func breakLink(a, b *virtualNode, random *rand.Rand) {
	ways := 1 + random.IntN(3)
	if ways&1 != 0 {
		a.link.dropsTo.Store(&b.link)
	}
	if ways&2 != 0 {
		b.link.dropsTo.Store(&a.link)
	}
}

func servedBy(nodes ...*virtualNode) (partitions int) {
	for _, n := range nodes {
		partitions += n.stats().Partitions
	}
	return partitions
}

// watchForSplits lets time pass, and fails if a partition is at two services meanwhile.
func (c *virtualCluster) watchForSplits(duration time.Duration) {
	c.t.Helper()
	for start := time.Now(); time.Since(start) < duration; time.Sleep(10 * time.Millisecond) {
		synctest.Wait()
		if served := servedBy(c.nodes...); served > rooms.Partitions {
			c.t.Fatalf("after %v, %d partitions are served twice", time.Since(start), served-rooms.Partitions)
		}
	}
}

func TestPartitionsMoveOnlyWhenTheirNodeStandsAside(t *testing.T) {
	for reroutes, limit := range map[bool]time.Duration{false: 4 * time.Second, true: 6500 * time.Millisecond} {
		t.Run(fmt.Sprint("reroutes ", reroutes), func(t *testing.T) {
			inShiftedCluster(t, reroutes, func(t *testing.T, c *virtualCluster, random *rand.Rand) {
				owner, other, third := c.nodes[0], c.nodes[1], c.nodes[2]
				breakLink(owner, other, random)
				c.watchForSplits(limit)
				if served := servedBy(owner, third); served != rooms.Partitions || !other.mesh.Aside() {
					t.Errorf("%d partitions are in service, and the other node says %v", served, other.mesh.Ready())
				}
			})
		})
	}
}

func TestOwnerThatMustStandAsideAssignsNothing(t *testing.T) {
	inShiftedCluster(t, true, func(t *testing.T, c *virtualCluster, random *rand.Rand) {
		owner, other := c.nodes[0], c.nodes[1]
		// The other node outranks the owner, as one of release 0.4.0 does.
		owner.mesh.SetOwner(false)
		other.mesh.SetOwner(true)
		breakLink(owner, other, random)
		c.watchForSplits(5 * meshTimeout)
		if !owner.mesh.Aside() {
			t.Error("the owner is still in service")
		}
	})
}

func TestNodeKeepsItsPartitionsIfTheLinkReturnsInTime(t *testing.T) {
	inShiftedCluster(t, true, func(t *testing.T, c *virtualCluster, random *rand.Rand) {
		owner, other := c.nodes[0], c.nodes[1]
		before := servedBy(other)
		breakLink(owner, other, random)
		c.watchForSplits(2 * meshTimeout)
		if peers := len(owner.mesh.Peers()); peers != 1 {
			t.Fatalf("the owner has %d peers, so the link did not fail", peers)
		}
		owner.link.dropsTo.Store(nil)
		other.link.dropsTo.Store(nil)
		c.watchForSplits(3 * meshTimeout)
		if after := servedBy(other); after != before || servedBy(c.nodes...) != rooms.Partitions {
			t.Errorf("the node had %d partitions, and now has %d of %d", before, after, servedBy(c.nodes...))
		}
	})
}

func TestPartitionsOfADeadNodeDoNotWaitForItToStandAside(t *testing.T) {
	inShiftedCluster(t, true, func(t *testing.T, c *virtualCluster, _ *rand.Rand) {
		owner, other, third := c.nodes[0], c.nodes[1], c.nodes[2]
		other.link.cut.Store(true)
		eventually(t, "the owner has lost the node", func() bool { return len(owner.mesh.Peers()) == 1 })
		start := time.Now()
		eventually(t, "the partitions have moved", func() bool { return servedBy(owner, third) == rooms.Partitions })
		wantElapsed(t, "the partitions moved", start, 0, time.Second+10*time.Millisecond)
	})
}
