package session

import (
	"github.com/hyroute/hyroute/internal/testbed/records"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// recorder takes the records of a table as a core does. The zero value has no table yet.
type recorder struct {
	table   *Table
	series  snapshot.Series
	checker records.Checker
	steps   int

	eachStep bool // none is left out
}

func (r *recorder) Changes(buffer []byte, all bool) []byte {
	return r.series.Record(buffer, all, r.table.Snapshot)
}

func (r *recorder) SnapshotInto(buffer []byte) []byte {
	c := snapshot.WriterInto(buffer)
	r.table.Snapshot(c)
	return snapshot.Seal(c.Bytes())
}

// A recorder checks each step of a table's early life. Later it checks each step of only some periods, and the fewer
// the larger the table is, or long transfers would take minutes.
const (
	earlySteps  = 512
	periodSteps = 32
	smallTable  = 2000 // bytes
)

func (r *recorder) due() bool {
	size := r.checker.Size() / smallTable
	periods := 1 + size*size
	if r.steps > earlySteps && !tier.IsLong() {
		periods *= 8
	}
	return r.eachStep || r.steps/periodSteps%periods == 0
}

// check fails unless the table's records add up to its snapshot. Another table than the last one begins a new series.
func (r *recorder) check(table *Table) error {
	if r.table != table {
		*r = recorder{table: table}
	}
	r.steps++
	if !r.due() {
		return nil
	}
	return r.checker.Check(r)
}
