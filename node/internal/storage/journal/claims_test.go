package journal_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestRecordCountsOnceAgainstTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log journaltest.Log
		j := log.Open(t)
		j.SetQuota(100_000)
		admission := journaltest.Admission(j)
		expectRoom := func(state string) {
			t.Helper()
			synctest.Wait()
			_, err := admission.Admit(journal.Request{Disk: 41_000})
			if !errors.Is(err, journal.ErrDiskFull) {
				t.Errorf("while the record is %s, a write beyond the quota gets %v", state, err)
			}
			_, err = admission.Admit(journal.Request{Disk: 39_000})
			if err != nil {
				t.Errorf("while the record is %s, a write within the quota gets %v", state, err)
			}
		}
		resume := log.Pause()
		j.Begin()
		admission.Accepted().Add(journal.Message, make([]byte, 60_000))
		expectRoom("pending")
		j.Release()
		expectRoom("being written")
		resume()
		expectRoom("stored")
	})
}
