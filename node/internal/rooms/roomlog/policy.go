package roomlog

import "time"

// A Policy says when logs leave the journal.
type Policy struct {
	Idle time.Duration // for how long a log must be unused
	// Threshold is how much the logs in the journal must take, on disk or in memory, before the first one leaves. Until
	// then the journal keeps its earlier format. Beyond it, logs leave sooner.
	Threshold int
	Observe   func(Stage) // may be nil
}

// DefaultPolicy is that of each new Store. Only tests change it, to kill a node at each Stage.
var DefaultPolicy = Policy{Idle: 10 * time.Minute, Threshold: 64 << 20}

// A Stage is a point on a log's way out of the journal and back.
type Stage string

// The stages, in their order.
const (
	StageWriting   Stage = "writing"   // the stream has some of a batch of logs
	StageWritten   Stage = "written"   // it has all
	StageReplaced  Stage = "replaced"  // summaries replace the logs in the journal's next record
	StageOffloaded Stage = "offloaded" // that is stored
	StageLoaded    Stage = "loaded"    // memory has a log again
	StageCopying   Stage = "copying"   // the journal has copies of blocks, and still the summary
	StageReturned  Stage = "returned"  // the log replaces its summary in the next record
	StageDiscarded Stage = "discarded" // the journal has stored that a blob is garbage
	StageDeleting  Stage = "deleting"  // the stream has deleted some of it

	StagePacking Stage = "packing" // the stream has copies of parts that move to free a file
	StagePacked  Stage = "packed"  // the summaries in the journal's next record refer to the copies
)

// Stages lists those through which every log goes, which leaves out packing.
var Stages = []Stage{
	StageWriting, StageWritten, StageReplaced, StageOffloaded, StageLoaded, StageCopying, StageReturned, StageDiscarded,
	StageDeleting,
}

func (p Policy) observe(stage Stage) {
	if p.Observe != nil {
		p.Observe(stage)
	}
}

// A pressure is how urgently logs should leave.
type pressure int

const (
	unstarted pressure = iota
	usual
	journalLarge
	memoryShort
)

// shortPercent of the budget is below the 70% from which it refuses its largest holders.
const shortPercent = 60

func (s *storage) pressure() pressure {
	memory, limit := s.memory-s.summaryMemory, int(s.budget.Limit())
	switch {
	case limit > 0 && (memory > limit/4 || memory > limit/32 && s.budget.Above(shortPercent)):
		return memoryShort
	case max(memory, s.journalBytes) >= s.policy.Threshold:
		return journalLarge
	case s.blobs.Started():
		return usual
	}
	return unstarted
}

// idleTime is how long a log must be unused. It grows with the cost of moving the log back, so that one in use does not
// go back and forth.
func (p Policy) idleTime(load pressure, l *log) time.Duration {
	const perByte = 10 * time.Microsecond
	idle := time.Duration(l.size()) * perByte
	switch {
	case load == memoryShort && !l.returned:
		idle += 100 * time.Millisecond
	case load >= journalLarge:
		idle += 10 * time.Second
	default:
		idle = p.Idle
	}
	return min(idle, p.Idle)
}
