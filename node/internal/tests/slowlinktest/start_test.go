package slowlinktest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

// The small first flight must not cost a fast link that is long.
func TestTransferOnALongFastLinkStartsQuickly(t *testing.T) {
	const (
		roundTrip = 300 * time.Millisecond
		piece     = 48_000
		pieces    = 60
		limit     = 6.5 // round trips
	)
	for _, direction := range []string{"upload", "download"} {
		t.Run(direction, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := bubble.Start(t, server.Config{})
				router := node.StartRouter()
				link := testbed.Shape{Rate: 125_000_000, Delay: roundTrip / 2, Buffer: 16_000_000}
				router.Up.SetShape(link)
				router.Down.SetShape(link)
				options := host.Options{Listener: func(*host.Message) {}}
				sender, receiver := node.ConnectThrough(router, options), node.Connect(options)
				if direction == "download" {
					sender, receiver = receiver, sender
				}
				testbed.Check(t, sender.Send(t.Context(), receiver.Address(), "hello"))
				start := time.Now()
				for range pieces - 1 {
					sender.Post(host.Draft{To: receiver.Address(), Value: filler[:piece]})
				}
				testbed.Check(t, sender.Send(t.Context(), receiver.Address(), filler[:piece]))
				if trips := float64(time.Since(start)) / float64(roundTrip); trips > limit {
					t.Errorf("the transfer took %.1f round trips, want at most %v", trips, limit)
				}
			})
		})
	}
}
