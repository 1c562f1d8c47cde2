package damagetest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// cuts is how many power cuts a single node gets. A cluster gets half as many.
func cuts() int { return tier.Seeds(8) }

func TestPowerCutsOfASingleNode(t *testing.T) {
	tier.Integration(t)
	sweepPower(t, cuts(), func(t *testing.T) []*node { return []*node{newNode(t)} })
}

func TestPowerCutsOfACluster(t *testing.T) {
	tier.Integration(t)
	sweepPower(t, (cuts()+1)/2, newMembers)
}

// sweepPower runs half of the seeds on each file system.
func sweepPower(t *testing.T, count int, newNodes func(*testing.T) []*node) {
	t.Parallel()
	for i, fileSystem := range []string{"ext4", "xfs"} {
		end := tier.FirstSeed() + (i+1)*count/2
		for first := tier.FirstSeed() + i*count/2; first < end; first += seriesLength {
			t.Run(fmt.Sprint(fileSystem, " from ", first), func(t *testing.T) {
				t.Parallel()
				s := newPowerSite(t, fileSystem, newNodes(t))
				for seed := first; seed < min(first+seriesLength, end); seed++ {
					s.cutUnderLoad(seed)
				}
			})
		}
	}
}

// A powerSite is a site whose nodes each have a disk of their own.
type powerSite struct {
	*site
	disks map[*node]*disk
}

func newPowerSite(t *testing.T, fileSystem string, nodes []*node) *powerSite {
	s := &powerSite{newSite(t, nodes), map[*node]*disk{}}
	for _, n := range nodes {
		s.disks[n] = newDisk(t, fileSystem, filepath.Dir(n.data))
	}
	startAll(nodes...)
	return s
}

// cutUnderLoad cuts the power of some or all nodes. In a quarter of the seeds, it does so again while they recover.
func (s *powerSite) cutUnderLoad(seed int) {
	random := newRandom(seed)
	random.Shuffle(len(s.nodes), func(i, j int) { s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i] })
	victims := s.nodes[:min(1+random.IntN(4), len(s.nodes))]
	stopLoad := s.startLoad(s.nodes[random.IntN(len(s.nodes))], 0)
	pause(random, 2500*time.Millisecond)
	s.cut(victims)
	stopLoad()
	if random.IntN(4) == 0 {
		for _, n := range victims {
			testbed.Check(s.t, n.Launch(s.t.Context()))
		}
		pause(random, time.Duration(len(s.nodes))*300*time.Millisecond)
		s.cut(victims)
	}
	s.t.Logf("seed %d: %d of %d nodes", seed, len(victims), len(s.nodes))
	took := restartInTime(victims...)
	for _, n := range s.nodes {
		eventually(s.t, "all nodes are ready", n.ready)
	}
	s.expectConfirmed(victims[0])
	expectNoAlarm(s.nodes...)
	s.t.Logf("ready after %v, with %d messages and %d logs", took, len(s.confirmed.queued), len(s.confirmed.logs))
}

// cut signals the nodes first, because a machine without power says nothing more. While ext4 shuts down, fsync can
// report success for data that it drops.
func (s *powerSite) cut(victims []*node) {
	for _, n := range victims {
		testbed.Check(s.t, n.Signal(os.Kill))
	}
	for _, n := range victims {
		s.disks[n].cutPower()
	}
	stopAll(true, victims...)
	for _, n := range victims {
		s.disks[n].remount()
	}
}
