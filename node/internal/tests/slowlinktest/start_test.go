package slowlinktest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

const longRoundTrip = 300 * time.Millisecond

// onLongLink runs a test for each direction of a link that is long and fast.
func onLongLink(t *testing.T, test func(t *testing.T, sender, receiver *host.Runtime)) {
	for _, direction := range []string{"upload", "download"} {
		t.Run(direction, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := bubble.Start(t, server.Config{})
				router := node.StartRouter()
				link := testbed.Shape{Rate: 125_000_000, Delay: longRoundTrip / 2, Buffer: 16_000_000}
				router.Up.SetShape(link)
				router.Down.SetShape(link)
				options := host.Options{Listener: func(*host.Message) {}}
				sender := node.ConnectThrough(router, options)
				receiver := node.Connect(options)
				if direction == "download" {
					sender, receiver = receiver, sender
				}
				testbed.Check(t, sender.Send(t.Context(), receiver.Address(), "hello"))
				test(t, sender, receiver)
			})
		})
	}
}

// transfer sends about 3 MB on a lane, and waits until they have arrived.
func transfer(t *testing.T, sender, receiver *host.Runtime, lane string) {
	draft := host.Draft{To: receiver.Address(), Lane: lane, Value: filler[:48_000]}
	for range 59 {
		sender.Post(draft)
	}
	_, err := sender.Post(draft).Wait(t.Context())
	testbed.Check(t, err)
}

// The small first flight must not cost a fast link much time.
func TestTransferOnALongFastLinkStartsQuickly(t *testing.T) {
	tier.Integration(t)
	const maxRoundTrips = 6.5
	onLongLink(t, func(t *testing.T, sender, receiver *host.Runtime) {
		start := time.Now()
		transfer(t, sender, receiver, "")
		if trips := float64(time.Since(start)) / float64(longRoundTrip); trips > maxRoundTrips {
			t.Errorf("the transfer took %.1f round trips, want at most %v", trips, maxRoundTrips)
		}
	})
}

// A new lane shares its path's limit, so its first flight can be large.
func TestFirstFlightOfANewLaneIsSentOnce(t *testing.T) {
	tier.Integration(t)
	onLongLink(t, func(t *testing.T, sender, receiver *host.Runtime) {
		transfer(t, sender, receiver, "")
		before, _ := duplicates(t.Context(), sender)
		transfer(t, sender, receiver, "new")
		if after, _ := duplicates(t.Context(), sender); after > before {
			t.Errorf("%d chunks were sent again", after-before)
		}
	})
}

// On a slow link the first answer comes before the second chunk has arrived, and settles all that it confirms.
func TestFirstFlightOnASlowLinkIsSentOnce(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		router := node.StartRouter()
		router.Down.SetShape(testbed.Shape{Rate: slowestRate, Delay: longRoundTrip / 2, Buffer: 1_000_000})
		options := host.Options{Listener: func(*host.Message) {}}
		receiver := node.ConnectThrough(router, options)
		sender := node.Connect(options)
		testbed.Check(t, sender.Send(t.Context(), receiver.Address(), "hello"))
		_, err := sender.Post(host.Draft{To: receiver.Address(), Lane: "new", Value: filler[:20_000]}).Wait(t.Context())
		testbed.Check(t, err)
		if resent, _ := duplicates(t.Context(), sender); resent > 0 {
			t.Errorf("%d chunks were sent again", resent)
		}
	})
}
