package journal_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestStalledMeasuresOnlyAWaitingWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log journaltest.Log
		j := log.Open(t)
		expectAfterAMinute := func(want time.Duration) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := j.Stalled(); got != want {
				t.Errorf("stalled for %v, want %v", got, want)
			}
		}
		expectAfterAMinute(0)
		resume := log.Pause()
		journaltest.Admission(j).Accepted().Add(journal.Message, []byte("a"))
		expectAfterAMinute(time.Minute)
		resume()
		expectAfterAMinute(0)
	})
}
