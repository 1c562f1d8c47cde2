package queues

import (
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/runtime/message"
)

func TestADeliveryIsNewExactlyOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var seen seenDeliveries
	for _, epoch := range []uint64{5000, 1000, 1010} {
		had := map[uint64]bool{}
		for i := range uint64(500) {
			n := epoch + 1 + i + random.Uint64N(20)
			if isNew := seen.add(&message.DestinationDelivery{Epoch: epoch, Delivery: n}); isNew == had[n] {
				t.Fatalf("epoch %d: delivery %d is new: %v", epoch, n, isNew)
			}
			had[n] = true
		}
	}
}
