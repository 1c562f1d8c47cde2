package native

import (
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/message"
)

// Lanes are ordered only within themselves, so in another lane the new deliveries could overtake the old ones.
func TestAConsumerThatIsMadeAnewKeepsItsLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := newService(t, &broker.Memory{}), make(chan string, 10)
		s.Runtime = delivering{deliver: func(d services.Delivery) { log <- d.Lane }}
		laneOf := func(name string) string {
			consume(t, s, me, name, "", name, 1)
			send(t, s, name, "job")
			return <-log
		}
		first, second := laneOf("1"), laneOf("2")
		ask(t, s, me+"/destinations", message.DestinationRequest{Do: "close", To: me + "/destinations/1"})
		if again := laneOf("1"); again != first || second == first {
			t.Errorf("the consumer had %s and has %s, and its neighbour has %s", first, again, second)
		}
		if a, b := laneOf("a"), laneOf("b"); a == b {
			t.Errorf("two consumers without numbers share %s", a)
		}
	})
}
