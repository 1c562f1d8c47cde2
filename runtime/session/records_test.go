package session

import (
	"github.com/hyroute/hyroute/internal/testbed/records"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// recorder takes the records of a table as a core does. The zero value has no table yet.
type recorder struct {
	table   *Table
	series  snapshot.Series
	checker records.Checker
	skipped int // steps since the last record
}

func (r *recorder) Changes(buffer []byte, all bool) []byte {
	return r.series.Record(buffer, all, r.table.Snapshot)
}

func (r *recorder) SnapshotInto(buffer []byte) []byte {
	c := snapshot.WriterInto(buffer)
	r.table.Snapshot(c)
	return snapshot.Seal(c.Bytes())
}

// bytesPerStep keeps long transfers fast: a larger table is checked only after several steps.
const bytesPerStep = 2000

// check fails unless the table's records add up to its snapshot. Another table than the last one begins a new series.
func (r *recorder) check(table *Table) error {
	if r.table != table {
		*r = recorder{table: table}
	}
	r.skipped++
	if n := r.checker.Size() / bytesPerStep; r.skipped < n*n {
		return nil
	}
	r.skipped = 0
	return r.checker.Check(r)
}
