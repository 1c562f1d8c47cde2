package feed

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

func TestWithoutMemoryOnlyTheSessionWaits(t *testing.T) {
	withClient(t, func(_ *testing.T, c *client) {
		service := c.startService()
		direct, inSession := service.welcomed(feedwire.Encrypted), service.welcomed("")
		service.do(func() { service.noMemory = true })
		direct.publish(10)
		direct.do(direct.feed.FallBack)
		inSession.publish(10)
		pass(time.Second)
		direct.expectPaths("socket")
		inSession.expectPaths("")

		service.do(func() { service.noMemory = false })
		pass(20*time.Millisecond + roundTrip)
		for _, s := range []*source{direct, inSession} {
			s.expectPaths("session")
			s.expectComplete()
		}
	})
}

func TestTheAcknowledgementOfALazyPacketWaitsBrieflyForARound(t *testing.T) {
	for mode, acknowledged := range map[string]time.Duration{"": roundTrip, feedwire.Plain: roundTrip + reportDelay} {
		withClient(t, func(t *testing.T, c *client) {
			s := c.startService().welcomed(mode)
			pass(reviewInterval)
			s.do(func() { s.lazy = true })
			s.publish(10)
			pass(acknowledged + 100*time.Millisecond - 1)
			s.do(func() {
				if s.arrived > 0 {
					t.Errorf("mode %q: the acknowledgement has started a round", mode)
				}
			})
			pass(1)
			s.expectComplete()
		})
	}
}

func TestARequestPostsItsOwnPacketsUnlessTheyAreManyOrTheFeederIsBusy(t *testing.T) {
	for name, x := range map[string]struct {
		feeds  int
		busy   bool
		inline bool
	}{
		"few":  {32, false, true},
		"many": {33, false, false},
		"busy": {1, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, c *client) {
				var service *service
				var inline []bool // of each packet
				service = c.startService(func(o *Options) {
					o.Send = func(r Round) {
						c.do(func() { inline = append(inline, slices.Repeat([]bool{r.inline}, len(r.Session))...) })
						service.Send(r)
					}
				})
				for range x.feeds {
					service.welcomed("")
				}
				c.do(func() { inline = nil })
				if x.busy {
					service.Serve(func() {})
				}
				service.Serve(func() {
					for _, s := range service.sources {
						s.addSized(10)
					}
				})
				synctest.Wait()
				if !slices.Equal(inline, slices.Repeat([]bool{x.inline}, x.feeds)) {
					t.Errorf("the request has posted these packets itself: %v", inline)
				}
			})
		})
	}
}
