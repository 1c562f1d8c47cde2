package events

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestAWaveSharesFewRecordsAndLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 4 * maxBatch
		config := destinations.Config{Events: destinations.Events{Publish: []string{"users"}}}
		u, disk := &users{online: map[Subject]bool{}}, &journaltest.Log{}
		o := startOwner(t, config, (*network)(nil).startNode(), u, disk, nil)
		defer o.crash()
		for _, online := range []bool{true, false} {
			synctest.Wait()
			records, before := disk.Len(), len(o.received)
			for i := range count {
				u.set(Subject{User: fmt.Sprint(i)}, online)
			}
			time.Sleep(time.Minute)
			if events, records := len(o.received)-before, disk.Len()-records; events != count || records > count/16 {
				t.Errorf("%d users caused %d events in %d records", count, events, records)
			}
		}
		if synctest.Wait(); len(o.publisher.presence.states) > 0 || o.publisher.memory.total != 0 {
			t.Errorf("%d states and %d bytes are left", len(o.publisher.presence.states), o.publisher.memory.total)
		}
	})
}
