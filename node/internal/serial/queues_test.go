package serial

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func TestEachQueueRunsItsTasksInOrder(t *testing.T) {
	for seed := range tier.EachSeed(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			var queues Queues
			var added, ran [4][]int
			for task := range 100 {
				indexes := random.Perm(len(added))[:1+random.IntN(3)]
				var names []string
				for _, i := range indexes {
					names = append(names, string(rune('a'+i)))
					added[i] = append(added[i], task)
				}
				duration := time.Duration(random.IntN(5))
				queues.AddToAll(names, 10, func() {
					time.Sleep(duration)
					for _, i := range indexes {
						ran[i] = append(ran[i], task)
					}
				})
				queues.AwaitSize(200)
				if queues.Size() > 200 {
					t.Fatalf("seed %d: %d bytes are held", seed, queues.Size())
				}
			}
			queues.AwaitIdle()
			if !slices.EqualFunc(added[:], ran[:], slices.Equal) || queues.Size() != 0 || queues.Busy("a") {
				t.Errorf("seed %d: added %v, ran %v, %d bytes are left", seed, added, ran, queues.Size())
			}
		})
	}
}
