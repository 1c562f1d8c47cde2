package events

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestARestoredMemberIsAwaitedAsLongAsByItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unregistered := func(string) (address.Address, bool) { return address.Address{}, false }
		tracker := presenceTracker{
			config: destinations.Events{}.WithDefaults(), excuses: lag.NewExcuses(unregistered, func(lag.Client, bool) {}),
			memory: new(account), published: map[string]bool{memberJoined: true}, states: map[Subject]*presence{},
		}
		object := Subject{Room: "shop", Member: "object"}
		page := Subject{Room: "shop", Member: "page"}
		tracker.restore(nil, object)
		tracker.restore(nil, page)
		tracker.start(time.Now())
		end := tracker.excuses.Begin("object", "")
		tracker.report(page, true, time.Now())
		tracker.report(page, false, time.Now())

		time.Sleep(3 * time.Minute)
		if due := tracker.due(time.Now(), maxBatch); len(due) != 1 || tracker.states[page].departure == nil {
			t.Errorf("only the page has left, but got %v", due)
		}
		end()
		time.Sleep(time.Minute)
		if due := tracker.due(time.Now(), maxBatch); len(due) != 2 {
			t.Errorf("both have left, but got %v", due)
		}
	})
}
