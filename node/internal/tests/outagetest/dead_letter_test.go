package outagetest

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

func TestDeadLetterOfASubscriberDoesNotComeBack(t *testing.T) {
	failure := errors.New("invalid")
	for attempts, failure := range map[int]error{1: host.Permanent(failure), 2: failure} {
		synctest.Test(t, func(t *testing.T) {
			node := startConfigured(t, "addressSettings: [{match: t, maxDeliveryAttempts: 2, deadLetter: 'queue:///dead'}]")
			backend := node.Connect(host.Options{})
			me, router := node.ConnectRouted(host.Options{})
			var got, dead texts
			_, err := backend.Queue("dead").Consume(t.Context(), dead.add)
			testbed.Check(t, err)
			_, err = me.Topic("t").Subscribe(t.Context(), func(d *host.Delivered) error {
				if d.Text() == "invalid" {
					return errors.Join(got.add(d), failure)
				}
				return got.add(d)
			})
			testbed.Check(t, err)
			topic := backend.Topic("t")
			// A delayed message leaves a gap in what the subscriber has handled.
			testbed.Check(t, topic.Publish(t.Context(), "reminder", host.Properties{Delay: time.Hour}))
			testbed.Check(t, topic.Publish(t.Context(), "invalid"))
			time.Sleep(time.Second)

			router.PointAt(unreachable)
			router.Cut()
			time.Sleep(20 * time.Second)
			testbed.Check(t, topic.Publish(t.Context(), "later"))
			router.PointAt(node.URL())
			time.Sleep(time.Minute)
			got.expect(t, "the handler", append(slices.Repeat([]string{"invalid"}, attempts), "later")...)
			dead.expect(t, "the dead letters", "invalid")
		})
	}
}
