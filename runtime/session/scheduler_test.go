package session

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A contender always has a frame for a scheduler.
type contender struct {
	turn
	demand
	renews bool // it is a new sender after each frame
	got    int
}

func drawContender(r *rand.Rand, id int) *contender {
	c := &contender{turn: turn{id: uint64(id)}, renews: r.IntN(2) == 0}
	c.demand = demand{bytes: 100 << r.IntN(10), weight: 1 + r.IntN(3)}
	c.demand.rank = []int{quietRank, c.demand.bytes, longRank}[r.IntN(3)]
	return c
}

func TestSchedulerGivesEverySenderItsShare(t *testing.T) {
	for seed := range tier.EachSeed(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var q scheduler
		var all []*contender
		weights := 0
		for id := range 2 + r.IntN(40) {
			c := drawContender(r, id)
			all = append(all, c)
			weights += c.weight
			q.wait(&c.turn, c.demand)
		}
		const share = 500_000
		for total := 0; total < share*weights; {
			c := all[q.next().id]
			size := c.demand.bytes
			q.sent(&c.turn, size, c.weight)
			c.got += size
			total += size
			if c.renews {
				q.leave(&c.turn)
			}
			q.wait(&c.turn, c.demand)
		}
		for _, c := range all {
			if c.got+c.demand.bytes < share*c.weight*3/4 {
				t.Errorf("seed %d: %+v got %d bytes, and a share is %d", seed, c.demand, c.got, share)
			}
		}
	}
}

func TestAPausedSenderSavesUpLittle(t *testing.T) {
	var q scheduler
	d := demand{bytes: 1000, weight: 1, rank: longRank}
	busy, paused := &turn{id: 1}, &turn{id: 2}
	serve := func(x *turn) (frames int) {
		for ; frames < 1000 && q.next() == x; frames++ {
			q.sent(x, d.bytes, 1)
			q.wait(x, d)
		}
		return frames
	}
	q.wait(busy, d)
	q.wait(paused, d)
	q.pause(paused)
	serve(busy)
	q.wait(paused, d)
	if frames := serve(paused); frames == 0 || frames*d.bytes > maxCredit+d.bytes {
		t.Errorf("it sent %d frames in a row", frames)
	}
}
