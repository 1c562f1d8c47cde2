package stomp

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// However a client acknowledges what it gets, in transactions or not, it gets everything, and as much at once as in the beginning.
func TestWalkOfAcknowledgements(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(40) {
		r := rand.New(rand.NewPCG(seed, 6))
		at := serve(t, &Server{}, "addressSettings: [{match: \"#\", redeliveryDelay: 0, maxDeliveryAttempts: -1}]")
		c, other := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
		mode := []string{"client", "client-individual"}[r.IntN(2)]
		subscribe := func() { c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:"+mode, "prefetch-count:3") }
		subscribe()
		var has []string // the ids of what it has
		bodies := map[string]bool{}
		look := func() (more int) {
			c.do("BEGIN", "", "transaction:look")
			c.do("ABORT", "", "transaction:look")
			for _, m := range c.early {
				has = append(has, m.Value("ack"))
				bodies[string(m.Body)] = true
			}
			more, c.early = len(c.early), nil
			return more
		}
		settle := func(i int, command string, headers ...string) {
			c.do(command, "", append(headers, "id:"+has[i])...)
		}
		done := func(i int) {
			if mode == "client" {
				has = has[i+1:]
			} else {
				has = append(has[:i:i], has[i+1:]...)
			}
		}
		sent := 0
		for range 200 {
			look()
			i := r.IntN(max(1, len(has)))
			switch k := r.IntN(12); {
			case k < 4:
				other.do("SEND", fmt.Sprint(sent), "destination:/queue/q")
				sent++
			case len(has) == 0:
			case k < 8:
				settle(i, "ACK")
				done(i)
			case k == 8:
				settle(i, "NACK")
				done(i)
			case k < 11:
				c.do("BEGIN", "", "transaction:t")
				settle(i, "ACK", "transaction:t")
				if r.IntN(2) == 0 {
					c.do("ABORT", "", "transaction:t")
				} else {
					c.do("COMMIT", "", "transaction:t")
					done(i)
				}
			default:
				c.do("UNSUBSCRIBE", "", "id:1")
				look()
				has = nil
				subscribe()
			}
		}
		for look() > 0 || len(has) > 0 {
			if len(has) > 0 {
				settle(len(has)-1, "ACK")
				done(len(has) - 1)
			}
		}
		if len(bodies) != sent {
			t.Fatalf("seed %d: %d of %d came", seed, len(bodies), sent)
		}
		for range 4 {
			other.do("SEND", "more", "destination:/queue/q")
		}
		if n := look(); n != 3 {
			t.Fatalf("seed %d: %d came at once, and not 3", seed, n)
		}
		c.Close()
		other.Close()
	}
}
