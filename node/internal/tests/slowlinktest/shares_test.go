package slowlinktest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

// forSteadySeeds runs a model whose senders never stop. Such a run costs more than a story, so it gets fewer seeds.
func forSteadySeeds(t *testing.T, play func(*testing.T, *generator)) {
	count := max(seedCount()/10, min(seedCount(), 12))
	first := uint64(tier.FirstSeed())
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { play(t, &generator{Rand: rand.New(rand.NewPCG(seed, 1))}) })
		})
	}
}

// steadyLink draws a link that a few steady senders fill.
func (g *generator) steadyLink() testbed.Shape {
	return testbed.Shape{
		Rate: g.spread(slowestRate, 625_000), Delay: g.duration(0, 100*time.Millisecond), Buffer: g.spread(4000, 4_000_000),
	}
}

func connectBehind(node *bubble.Node, link testbed.Shape, o host.Options) *host.Runtime {
	router := node.StartRouter()
	router.Up.SetShape(link)
	router.Down.SetShape(link)
	return node.ConnectThrough(router, o)
}

// checkShares counts for a while, and wants each of the first backlogs counters to get half of an equal share.
func checkShares(t *testing.T, counters []atomic.Int64, backlogs int, duration time.Duration) {
	time.Sleep(duration / 4)
	for i := range counters {
		counters[i].Store(0)
	}
	time.Sleep(duration)
	var got []int64
	var total int64
	for i := range counters {
		got = append(got, counters[i].Load())
		total += got[i]
	}
	share := total / int64(len(got))
	t.Logf("the least backlog got %d, and an equal share is %d", slices.Min(got[:backlogs]), share)
	for i, n := range got[:backlogs] {
		if n == 0 || n < share/2 {
			t.Errorf("backlog %d got %d in %v, and an equal share is %d: %v", i, n, duration, share, got)
			return
		}
	}
}

// A contest has two backlogs beside steady senders, each of which awaits one message after another.
type contest struct {
	link     testbed.Shape
	download bool // the client behind the link receives
	peers    bool // each sender has another client at the far end, and not just a lane
	newLanes bool // each steady message has a lane of its own
	steady   int
	size     int    // of a steady message
	backlogs [2]int // the sizes of their messages
}

const (
	contestShare = 200_000 // bytes that the link can move for each sender
	backlogBytes = 60_000  // that a backlog keeps posted
)

func TestEachBacklogGetsItsShare(t *testing.T) {
	tier.Integration(t)
	forSteadySeeds(t, func(t *testing.T, g *generator) {
		c := contest{link: g.steadyLink(), download: g.oneIn(3), peers: g.oneIn(2), steady: g.spread(6, 30)}
		c.size = g.spread(500, 12_000)
		c.newLanes = g.oneIn(4) && c.size > 1000
		c.backlogs = [2]int{20_000, g.spread(500, 10_000)}
		t.Logf("%+v", c)
		c.play(t)
	})
}

// The node hurries the senders of small frames.
func TestSmallSendersLeaveABacklogItsShareOfADownlink(t *testing.T) {
	tier.Integration(t)
	link := testbed.Shape{Rate: 32_000, Delay: 10 * time.Millisecond, Buffer: 1_000_000}
	c := contest{link: link, download: true, peers: true, steady: 30, size: 900, backlogs: [2]int{20_000, 5000}}
	synctest.Test(t, c.play)
}

func (c contest) play(t *testing.T) {
	node := bubble.Start(t, server.Config{})
	options := host.Options{Listener: func(*host.Message) {}}
	near := connectBehind(node, c.link, options)
	far := node.Connect(options)
	ctx, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	defer loops.Wait()
	defer cancel()
	delivered := make([]atomic.Int64, len(c.backlogs)+c.steady)
	for i := range delivered {
		if c.peers {
			far = node.Connect(options)
		}
		s := steadySender{from: near, to: far, lane: flowName(i), size: c.size, newLanes: c.newLanes}
		if c.download {
			s.from, s.to = far, near
		}
		posted := 1
		if i < len(c.backlogs) {
			s.size = c.backlogs[i]
			s.newLanes = false
			posted = backlogBytes / s.size
		}
		for range posted {
			loops.Go(func() { s.run(ctx, t, &delivered[i]) })
		}
	}
	checkShares(t, delivered, len(c.backlogs), c.link.Duration(contestShare*len(delivered)))
}

type steadySender struct {
	from, to *host.Runtime
	lane     string
	newLanes bool
	size     int
}

func (s steadySender) run(ctx context.Context, t *testing.T, delivered *atomic.Int64) {
	for n := 0; ; n++ {
		draft := host.Draft{To: s.to.Address(), Lane: s.lane, Value: filler[:s.size], Deadline: callDeadline}
		if s.newLanes {
			draft.Lane = fmt.Sprint(s.lane, "-", n)
		}
		_, err := s.from.Post(draft).Wait(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			t.Errorf("%s: %v", draft.Lane, err)
			return
		}
		delivered.Add(int64(s.size))
	}
}
