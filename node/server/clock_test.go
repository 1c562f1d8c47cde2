package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestASingleNodeRecordsItsClockAndSurvivesADamagedRecord(t *testing.T) {
	const ignored = "ignoring the record of clock steps"
	dir := t.TempDir()
	n := start(t, "", withData(dir))
	if n.owner.current.Load().broker.Local().Admission().Clock == nil {
		t.Error("the broker has no clock")
	}
	n.Close()
	check(t, os.Truncate(filepath.Join(dir, "hyroute.clock"), 5))
	n = start(t, "", withData(dir))
	contains(t, n.log.String(), ignored)
	n.Close()
	if log := start(t, "", withData(dir)).log.String(); strings.Contains(log, ignored) {
		t.Errorf("the next start warned again:\n%s", log)
	}
}
