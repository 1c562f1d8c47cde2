package slowlinktest

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func TestLargeMessageDoesNotDelaySmallOnes(t *testing.T) {
	const roundTrip = 800 * time.Millisecond
	for _, interval := range []int{10, 75} {
		t.Run(fmt.Sprint("one in ", interval), func(t *testing.T) {
			eachKind(t, func(t *testing.T, kind consumerKind) {
				node := bubble.Start(t, server.Config{})
				backend := node.Connect(host.Options{})
				far, _ := connectFar(node, roundTrip)
				var sent, arrived record[time.Time]
				kind.consume(t, far, func(*host.Delivered) { arrived.add(time.Now()) })
				for n := range 200 {
					time.Sleep(200 * time.Millisecond)
					size := 100
					if n%interval == 5 {
						size = 80_000
					}
					sent.add(time.Now())
					kind.send(t, backend, make([]byte, size), host.Properties{})
				}
				time.Sleep(5 * time.Second)
				for n := 60; n < 200; n++ { // the first large ones find out what the link can take
					if took := arrived.all()[n].Sub(sent.all()[n]); took > roundTrip*3/4 {
						t.Errorf("message %d took %v", n, took)
					}
				}
			}, feedKind)
		})
	}
}
